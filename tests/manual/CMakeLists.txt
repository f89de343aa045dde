# Man pages and completions, by the real man and the real shells. A missing shell is skipped.
if(NOT TARGET sluice)
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME manual.ManAndShells
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_manual.py -v)
set_tests_properties(manual.ManAndShells PROPERTIES TIMEOUT 300
  SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}" ENVIRONMENT
  "SLUICE_BIN=$<TARGET_FILE:sluice>;SLUICE_BUILD=${PROJECT_BINARY_DIR};CMAKE=${CMAKE_COMMAND}")

# The examples of the help, and the generated pages of docs/reference.
add_dependencies(sluice_tests sluice_programs)
foreach(test test_help.HelpTest test_reference.SourcePagesTest test_reference.ProgramPagesTest)
  string(REGEX REPLACE ".*[.]" "" name ${test})
  add_test(NAME manual.${name} COMMAND ${Python3_EXECUTABLE} -B -m unittest -v ${test}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(manual.${name} PROPERTIES TIMEOUT 300 SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}"
                       ENVIRONMENT "SLUICE_BIN=$<TARGET_FILE:sluice>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tools/reference")
endforeach()
