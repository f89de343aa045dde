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

# A new Debian in QEMU installs the packages of the last release, upgrades to these, and goes back.
set(compatibility ${PROJECT_SOURCE_DIR}/tests/compatibility)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${compatibility}/releases.txt)
file(STRINGS ${compatibility}/releases.txt releases REGEX "^[0-9]")
list(GET releases -1 release)
string(REGEX MATCH "^[^ ]+" release ${release})
set(older ${CMAKE_CURRENT_BINARY_DIR}/packages-${release})
add_test(NAME package.build_${release} COMMAND ${compatibility}/build_release ${release} ${older} --packages)
add_test(NAME package.BareMachine COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/machine_test ${PROJECT_BINARY_DIR} ${older})
set_tests_properties(package.build_${release} PROPERTIES FIXTURES_SETUP older_packages)
set_tests_properties(package.BareMachine PROPERTIES FIXTURES_REQUIRED older_packages
                     ENVIRONMENT CPACK=${CMAKE_CPACK_COMMAND})
set_tests_properties(package.build_${release} package.BareMachine PROPERTIES PROCESSORS 2
                     TIMEOUT 2400 SKIP_RETURN_CODE 77)
