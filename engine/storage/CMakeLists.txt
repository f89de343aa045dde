sluice_flatbuffers(sluice_identity_fbs identity.fbs)
add_library(sluice_storage STATIC disk_traits.cc group_commit.cc identity.cc identity_version_3.cc last_writes.cc
                                  manifest_file.cc members_file.cc read_window.cc restore_mark.cc run_mark.cc segment_files.cc
                                  segment_preparer.cc segment_sync.cc small_file.cc tail.cc file.cc file_replacer.cc
                                  index_files.cc lost_end.cc obstacles.cc segment_image.cc stream_reader.cc
                                  admission_file.cc other_streams.cc record_reader.cc run_search.cc ballast.cc
                                  copies_file.cc deleted_ends_file.cc disk_scheduler.cc file_releaser.cc write_policy.cc)
target_link_libraries(sluice_storage PUBLIC sluice_io sluice_segments sluice_wire
                                            sluice_identity_fbs)

# Several data directories need symbolic links. So this calls the system itself, and the simulator does not run it.
add_library(sluice_directories STATIC directory_record.cc directory_survey.cc plain_file.cc stream_links.cc
                                      ../node/data_directories.cc)
target_link_libraries(sluice_directories PUBLIC sluice_storage sluice_config)
