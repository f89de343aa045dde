add_library(sluice_state STATIC
  deliveries.cc download.cc feed.cc group_snapshots.cc housekeeper.cc log_id.cc proposer.cc
  replica_driver.cc replica_set.cc snapshot_files.cc snapshot_plan.cc states.cc to_leader.cc upload.cc
  base_reads.cc compaction_driver.cc compactions.cc eraser.cc room_keeper.cc room_rules.cc snapshot_scrubber.cc)
target_link_libraries(sluice_state PUBLIC sluice_config sluice_replication sluice_serving)
