sluice_test(wire_test LIBS sluice_wire
            SOURCES vocabulary_test.cc batch_test.cc batch_version_2_test.cc batch_decode_test.cc frame_test.cc
                    messages_test.cc readme_test.cc distribution_test.cc version_1_test.cc version_3_test.cc control_test.cc)
target_compile_definitions(wire_test
  PRIVATE SLUICE_WIRE_README="${PROJECT_SOURCE_DIR}/wire/README.md")

# The client that was written from that page alone; tests/process runs it against real nodes.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME wire.foreign COMMAND ${Python3_EXECUTABLE} -B -m unittest -v foreign.test_page foreign.test_retry
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
