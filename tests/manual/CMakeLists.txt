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
