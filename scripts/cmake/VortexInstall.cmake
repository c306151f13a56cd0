# Install rules. Every kind of package begins with them (docs/install.md has the table of the files).
include_guard()
include(GNUInstallDirs)

set(VORTEX_LUA_DIR ${CMAKE_INSTALL_DATADIR}/vortex-lua/lua CACHE STRING "Where the annotations for editors are installed")
set(VORTEX_UNIT_DIR lib/systemd/system CACHE STRING "Where the systemd unit is installed")

install(TARGETS vortex-lua RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(DIRECTORY lua/vortex DESTINATION ${VORTEX_LUA_DIR})
install(DIRECTORY examples DESTINATION ${CMAKE_INSTALL_DATADIR}/vortex-lua USE_SOURCE_PERMISSIONS) # Maelstrom executes them

file(GLOB manuals CONFIGURE_DEPENDS docs/*.1)
install(FILES ${manuals} DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
set(documents ${CMAKE_INSTALL_DATADIR}/doc/vortex-lua)
install(FILES README.md CHANGELOG.md LICENSE LICENSE-APACHE LICENSE-MIT DESTINATION ${documents})
install(DIRECTORY docs DESTINATION ${documents} USE_SOURCE_PERMISSIONS PATTERN *.1 EXCLUDE)
# The documents link to ../examples.
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/links)
file(CREATE_LINK ../../vortex-lua/examples ${PROJECT_BINARY_DIR}/links/examples SYMBOLIC)
install(FILES ${PROJECT_BINARY_DIR}/links/examples DESTINATION ${documents})

# Optional: a build that cannot run its program has none (src/app/CMakeLists.txt).
set(completion ${PROJECT_BINARY_DIR}/completion)
install(FILES ${completion}/vortex-lua DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions OPTIONAL)
install(FILES ${completion}/_vortex-lua DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions OPTIONAL)
install(FILES ${completion}/vortex-lua.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d OPTIONAL)

if(CMAKE_SYSTEM_NAME STREQUAL Linux)
  # `cmake --install --prefix` may name another place than the one that was configured.
  install(
    CODE "
    set(VORTEX_BINDIR \"${CMAKE_INSTALL_BINDIR}\")
    if(NOT IS_ABSOLUTE \"\${VORTEX_BINDIR}\")
      get_filename_component(VORTEX_BINDIR \"\${CMAKE_INSTALL_PREFIX}/\${VORTEX_BINDIR}\" ABSOLUTE)
    endif()
    configure_file(\"${PROJECT_SOURCE_DIR}/scripts/systemd/vortex-lua@.service.in\" \"${PROJECT_BINARY_DIR}/vortex-lua@.service\" @ONLY)")
  install(FILES ${PROJECT_BINARY_DIR}/vortex-lua@.service DESTINATION ${VORTEX_UNIT_DIR})
endif()
