find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME planted.BugsFitTheSources COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/run --check)
add_test(NAME planted.Runner COMMAND Python3::Interpreter -B -m unittest test_run
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
