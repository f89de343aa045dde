sluice_test(segments_disk_test OPTIMISED LIBS sluice_segments
  SOURCES crash_test.cc world.cc directory.cc memory_disk.cc damage_test.cc salvage_test.cc summary_test.cc batch_search_test.cc
          recovery_test.cc starts_test.cc)
sluice_test(segments_unit_test LIBS sluice_segments
  SOURCES block_queue_test.cc names_test.cc group_index_test.cc segment_log_test.cc file_plan_test.cc full_disk_test.cc chunk_test.cc
          replay_test.cc time_index_test.cc digest_test.cc snapshot_file_test.cc)
sluice_test(segments_allocation_test LIBS sluice_segments SOURCES allocation_test.cc)
