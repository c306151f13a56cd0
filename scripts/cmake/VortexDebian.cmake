# The Debian package, by CPack (scripts/deb): the install rules, then scripts/package/debian/arrange.sh for what Debian's policy wants.
include_guard()

set(CPACK_GENERATOR DEB)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_SET_DESTDIR ON) # so that the systemd unit names /usr/bin, not CPack's folder
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/ArrangeDebian.cmake)

set(CPACK_PACKAGE_CONTACT "The vortex-lua authors <maintainers@vortex-lua.example>") # scripts/deb takes the packager's from DEBEMAIL
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "runtime and simulator for distributed services in Lua")
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "vortex-lua runs a service that is written as one Lua file: as a node under
Maelstrom, in a deterministic simulator that breaks the network and kills
nodes, and as a member of a durable cluster with replication by Raft.")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# Loaded with dlopen(), which dpkg-shlibdeps does not see. The first names are Debian 13's.
set(CPACK_DEBIAN_PACKAGE_DEPENDS "libssl3t64 | libssl3, libmicrohttpd12t64 | libmicrohttpd12")
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA PREPEND ${PROJECT_SOURCE_DIR}/scripts/package/debian/)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

include(CPack)
