if(NOT TARGET sluice_kafka)
  return()
endif()

sluice_test(kafka_wire_test LIBS sluice_kafka SOURCES codec_test.cc record_batch_test.cc buffers_test.cc ../fuzz/kafka_decoders.cc)

# One ctest test for each test method of the Python files here. They use the harness of ../process, and Debian's
# Python, which has kafka-python.
find_program(SLUICE_KAFKA_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(NOT SLUICE_KAFKA_PYTHON)
  set(SLUICE_KAFKA_PYTHON python3)
endif()
if(SLUICE_SANITIZE)
  set(time_factor 4)
else()
  set(time_factor 1)
endif()
math(EXPR timeout_s "180 * ${time_factor}")
set(environment PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/process SLUICE_BIN=$<TARGET_FILE:sluice>
                SLUICE_TIME_FACTOR=${time_factor} SLUICE_TEST_DIR=${CMAKE_CURRENT_BINARY_DIR}/data)
add_dependencies(sluice_tests sluice)

file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/test_*.py)
foreach(file ${files})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  get_filename_component(module ${file} NAME_WE)
  file(STRINGS ${file} lines REGEX "^(class [A-Za-z0-9]+Test\\(|    def test_[a-z0-9_]+)")
  foreach(line ${lines})
    if(line MATCHES "^class ([A-Za-z0-9]+)")
      set(class ${CMAKE_MATCH_1})
    elseif(line MATCHES "def (test_[a-z0-9_]+)")
      set(test ${class}.${CMAKE_MATCH_1})
      add_test(NAME kafka.${test} COMMAND ${SLUICE_KAFKA_PYTHON} -m unittest -v ${module}.${test}
               WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
      set_tests_properties(kafka.${test} PROPERTIES ENVIRONMENT "${environment}" LABELS process TIMEOUT ${timeout_s}
                           PROCESSORS 2 SKIP_REGULAR_EXPRESSION "${SLUICE_PYTHON_SKIPPED}")
      if(class MATCHES "LongTest$")
        sluice_long(kafka TESTS kafka.${test})
      endif()
    endif()
  endforeach()
endforeach()

# The replicated state and the coordinator.
sluice_test(kafka_state_test LIBS sluice_kafka_state SOURCES state_test.cc coordinator_test.cc)
add_executable(kafka_group_simulation group_simulation.cc)
target_link_libraries(kafka_group_simulation PRIVATE sluice_kafka_groups)
add_executable(kafka_state_simulation state_simulation.cc)
target_link_libraries(kafka_state_simulation PRIVATE sluice_kafka_groups sluice_sim_states)
target_compile_options(kafka_group_simulation PRIVATE -O0)
target_compile_options(kafka_state_simulation PRIVATE -O0)
add_dependencies(sluice_tests kafka_group_simulation kafka_state_simulation)
math(EXPR seeds "120 / ${time_factor}")
add_test(NAME kafka.GroupSeeds COMMAND kafka_group_simulation 1 ${seeds})
add_test(NAME kafka.StateSeeds COMMAND kafka_state_simulation --seeds 1..3)
add_test(NAME kafka.PlantedBugsFitTheSources COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted --check)
add_test(NAME kafka.PlantedBugsAreFound
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted ${CMAKE_CXX_COMPILER} ${PROJECT_BINARY_DIR}/generated)
sluice_long(kafka TESTS kafka.PlantedBugsAreFound)
