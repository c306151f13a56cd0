# Another project, which builds vortex-lua as its part and tests a service with it (../fetch_content.sh).
cmake_minimum_required(VERSION 3.21)
project(consumer LANGUAGES C)
include(CTest)
set(build_type "${CMAKE_BUILD_TYPE}")

include(FetchContent)
FetchContent_Declare(vortex-lua GIT_REPOSITORY ${URL} GIT_TAG ${COMMIT})
FetchContent_MakeAvailable(vortex-lua)
add_test(NAME service COMMAND vortex-lua test --seeds 2 ${vortex-lua_SOURCE_DIR}/examples/echo.lua)

if(NOT CMAKE_BUILD_TYPE STREQUAL build_type OR CMAKE_C_STANDARD OR OPENSSL_FOUND OR LUA_FOUND
   OR NOT CMAKE_C_FLAGS_RELEASE MATCHES NDEBUG)
  message(FATAL_ERROR "vortex-lua has changed this project's settings")
endif()
