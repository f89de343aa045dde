find_package(Python3 REQUIRED COMPONENTS Interpreter)

set(generated ${PROJECT_BINARY_DIR}/generated/tools/kafka/protocol)
set(descriptions)
set(outputs ${generated}/messages_generated.h ${generated}/messages_generated.cc)
foreach(name data groups topics)
  list(APPEND descriptions ${CMAKE_CURRENT_SOURCE_DIR}/protocol/${name}.api)
  list(APPEND outputs ${generated}/${name}_generated.h)
endforeach()
add_custom_command(
  OUTPUT ${outputs}
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/protocol/generate.py ${generated} ${descriptions}
  DEPENDS protocol/generate.py ${descriptions}
  COMMENT "Kafka's messages" VERBATIM)

# Messages and record batches. It needs no engine.
add_library(sluice_kafka_protocol STATIC protocol/codec.cc ${outputs})
target_include_directories(sluice_kafka_protocol PUBLIC ${PROJECT_BINARY_DIR}/generated)
target_link_libraries(sluice_kafka_protocol PUBLIC sluice_options)
