add_test(NAME ci.Runner COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/test_ci.py -v)
set_tests_properties(ci.Runner PROPERTIES TIMEOUT 300)
