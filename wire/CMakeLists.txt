sluice_flatbuffers(sluice_wire_fbs access.fbs format.fbs messages.fbs repair.fbs states.fbs version_3.fbs)
add_library(sluice_wire STATIC result.cc address.cc checksum.cc batch.cc compressed_batch.cc frame.cc pieces.cc
                               access_state.cc certificate_name.cc version_1.cc)
target_link_libraries(sluice_wire PUBLIC sluice_options sluice_wire_fbs PkgConfig::XXHASH)
