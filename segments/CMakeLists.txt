sluice_flatbuffers(sluice_segments_fbs format.fbs version_3.fbs)
add_library(sluice_segments STATIC
  names.cc time_index.cc group_index.cc chunk_builder.cc segment_header.cc segment_table.cc file_plan.cc full_disk.cc chunk_check.cc
  segment_log.cc manifest.cc scan.cc judge.cc replay.cc replay_group.cc
  shorten.cc known_damage.cc salvage.cc batch_search.cc leftovers.cc deleted_page.cc number_file.cc
  summary.cc summary_builder.cc summary_run.cc digest.cc digest_builder.cc snapshot_file.cc erasure.cc)
target_link_libraries(sluice_segments PUBLIC sluice_wire sluice_segments_fbs)
sluice_hot_code(sluice_segments)
