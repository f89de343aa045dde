find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME Layering.FoldersKeepTheirArrows
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/layering.py ${PROJECT_SOURCE_DIR})
add_test(NAME Layering.PlantedViolationsAreFound
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/layering.py --self-test)
