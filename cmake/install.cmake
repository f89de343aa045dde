# sluice_install(<target> <option>...): install(TARGETS), which first builds the target if its file is missing.
# Otherwise `cmake --install` would stop halfway after a partial build, such as that of `tools/quickstart --kafka`.
function(sluice_install target)
  cmake_parse_arguments(arg "" COMPONENT "" ${ARGN})
  if(NOT arg_COMPONENT)
    set(arg_COMPONENT ${CMAKE_INSTALL_DEFAULT_COMPONENT_NAME})
  endif()
  install(CODE "
    if(NOT EXISTS \"$<TARGET_FILE:${target}>\")
      execute_process(COMMAND \"${PROJECT_SOURCE_DIR}/cmake/as_owner\" \"${PROJECT_BINARY_DIR}\"
                              \"${CMAKE_COMMAND}\" --build . --target ${target} COMMAND_ERROR_IS_FATAL ANY)
    endif()" COMPONENT ${arg_COMPONENT})
  install(TARGETS ${target} ${ARGN})
endfunction()
