# The two builds of scripts/optimize. Only modules whose work depends on the seed alone are counted, so that releases can be reproduced.
include_guard()

set(VORTEX_PROFILE "" CACHE STRING "For scripts/optimize: generate or use")
if(NOT VORTEX_PROFILE)
  return()
elseif(NOT CMAKE_C_COMPILER_ID STREQUAL GNU)
  message(FATAL_ERROR "scripts/optimize needs gcc; with ${CMAKE_C_COMPILER_ID}, use: cmake --preset release")
elseif(VORTEX_PROFILE STREQUAL generate)
  set(flags -fprofile-generate)
  target_link_options(vortex_options INTERFACE -fprofile-generate)
  target_compile_definitions(vortex_lab_pool PRIVATE _exit=exit) # which writes the counts
else()
  # Partial training: functions that the runs have not called are optimised as usual, not for size.
  set(flags -fprofile-use -fprofile-partial-training -fprofile-correction -Wno-missing-profile)
  target_compile_options(vortex_options INTERFACE -flto)
  target_link_options(vortex_options INTERFACE -flto=auto)
endif()

# Profiles of values would hold addresses and hashes of paths.
foreach(module base json raft wal node replica script sim lab_run)
  target_compile_options(vortex_${module} PRIVATE ${flags} -fno-profile-values -fno-vpt)
endforeach()
