sluice_flatbuffers(sluice_wire_fbs access.fbs bootstrap.fbs follow.fbs format.fbs group_config.fbs messages.fbs read_many.fbs repair.fbs states.fbs version_3.fbs)
add_library(sluice_wire STATIC result.cc address.cc checksum.cc batch.cc compressed_batch.cc follow.cc standby.cc frame.cc pieces.cc
                               access_state.cc certificate_name.cc listener_status.cc version_1.cc placement.cc
                               group_names.cc config_record.cc control.cc log_start.cc owner_rows.cc units.cc)
# batch.cc inlines xxHash, and checksum.cc calls the library.
set_source_files_properties(checksum.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(sluice_wire PUBLIC sluice_options sluice_wire_fbs PkgConfig::XXHASH)
sluice_hot_code(sluice_wire)
