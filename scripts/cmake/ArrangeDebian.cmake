# CPack runs this between installing the files and packing them.
execute_process(
  COMMAND ${CMAKE_CURRENT_LIST_DIR}/../package/debian/arrange.sh ${CPACK_TEMPORARY_DIRECTORY} ${CPACK_PACKAGE_VERSION}
          ${CPACK_PACKAGE_CONTACT}
  COMMAND_ERROR_IS_FATAL ANY)
