# The pages for newcomers, against the code. tests/process/test_tutorial.py runs the tutorial.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

function(page_test name)
  add_test(NAME pages.${name} COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_pages.py -v ${name})
  set_tests_properties(pages.${name} PROPERTIES TIMEOUT 300 ENVIRONMENT "${ARGN}")
endfunction()

page_test(RaftPageTest)
page_test(ConceptsNamesTest)
if(TARGET sluice)
  page_test(ConceptsCommandsTest SLUICE_BIN=$<TARGET_FILE:sluice>)
  add_dependencies(sluice_tests sluice)
endif()
