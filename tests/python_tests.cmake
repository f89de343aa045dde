# Each test method of a Python file is one test of ctest.
if(SLUICE_SANITIZE OR CMAKE_CROSSCOMPILING)
  set(SLUICE_TIME_FACTOR 4)
else()
  set(SLUICE_TIME_FACTOR 1)
endif()

# What the tests of real processes run.
set(SLUICE_TESTED_PREFIX "" CACHE PATH "Test the programs that are installed here, instead of those of this build")
if(SLUICE_TESTED_PREFIX)
  set(SLUICE_BIN ${SLUICE_TESTED_PREFIX}/bin/sluice)
  set(SLUICE_LIBRARY ${SLUICE_TESTED_PREFIX}/${CMAKE_INSTALL_LIBDIR}/libsluice.so.0)
else()
  set(SLUICE_BIN $<TARGET_FILE:sluice>)
  set(SLUICE_LIBRARY $<TARGET_FILE:sluice_shared>)
endif()

find_package(Python3 REQUIRED COMPONENTS Interpreter)
# Debian's Python has the clients, and is faster than one that pyenv has built.
find_program(SLUICE_PYTHON python3 HINTS /usr/bin REQUIRED)
# Compiling the harness would cost a test more than Python's start.
set(SLUICE_PYTHON_CACHE PYTHONDONTWRITEBYTECODE= PYTHONPYCACHEPREFIX=${PROJECT_BINARY_DIR}/pycache)

# sluice_python_methods(<variable> <file>): the list of CLASS.METHOD in the file.
function(sluice_python_methods variable file)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(STRINGS ${file} lines REGEX "^(class [A-Za-z0-9]+Test\\(|    def test_[a-z0-9_]+)")
  set(methods)
  foreach(line ${lines})
    if(line MATCHES "^class ([A-Za-z0-9]+)")
      set(class ${CMAKE_MATCH_1})
    elseif(line MATCHES "def (test_[a-z0-9_]+)")
      list(APPEND methods ${class}.${CMAKE_MATCH_1})
    endif()
  endforeach()
  set(${variable} ${methods} PARENT_SCOPE)
endfunction()

# sluice_listener_tests(<name> [VARIABLE=VALUE...]): the files test_*.py of this folder. They use the harness of
# tests/process. A class whose name ends in LongTest gets more time.
function(sluice_listener_tests name)
  math(EXPR timeout_s "180 * ${SLUICE_TIME_FACTOR}")
  math(EXPR long_timeout_s "600 * ${SLUICE_TIME_FACTOR}")
  set(environment ${ARGN} ${SLUICE_PYTHON_CACHE} PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/process
                  SLUICE_BIN=${SLUICE_BIN} SLUICE_TIME_FACTOR=${SLUICE_TIME_FACTOR}
                  SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data)
  add_dependencies(sluice_tests sluice_programs)
  file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/test_*.py)
  foreach(file ${files})
    get_filename_component(module ${file} NAME_WE)
    sluice_python_methods(methods ${file})
    foreach(method ${methods})
      set(test ${name}.${method})
      add_test(NAME ${test} COMMAND ${SLUICE_PYTHON} -m unittest -v ${module}.${method}
               WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
      set_tests_properties(${test} PROPERTIES ENVIRONMENT "${environment}" LABELS process TIMEOUT ${timeout_s}
                           PROCESSORS 2 SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}")
      if(method MATCHES "LongTest[.]")
        set_property(TEST ${test} PROPERTY TIMEOUT ${long_timeout_s})
      endif()
    endforeach()
  endforeach()
endfunction()
