# The packages of this build, checked by Debian's and systemd's own tools.
if(SLUICE_SANITIZE OR NOT TARGET sluice)
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME package.Files COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_files.py -v)
set_tests_properties(package.Files PROPERTIES TIMEOUT 600 SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}"
                     ENVIRONMENT "SLUICE_BUILD=${PROJECT_BINARY_DIR};CPACK=${CMAKE_CPACK_COMMAND}")
add_dependencies(sluice_tests sluice_programs sluice_archive)
foreach(library sluice_shared sluice_simulator)
  if(TARGET ${library})
    add_dependencies(sluice_tests ${library})
  endif()
endforeach()
