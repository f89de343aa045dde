add_library(sluice_codec STATIC compressor.cc decompressor.cc libraries.cc)
target_include_directories(sluice_codec SYSTEM PRIVATE ${CODECS_INCLUDE_DIRS})
target_link_directories(sluice_codec INTERFACE ${CODECS_LIBRARY_DIRS})
target_link_libraries(sluice_codec PUBLIC sluice_wire PRIVATE ${SLUICE_LINK_CODECS})
