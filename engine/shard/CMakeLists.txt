add_library(sluice_shard STATIC
  access_changes.cc access_keeper.cc access_start.cc gate.cc gate_login.cc
  cleaner.cc cluster_clock.cc connections.cc expiry.cc founding.cc group_maker.cc hello_rules.cc hellos.cc leadership.cc
  links.cc member_changes.cc members.cc node_start.cc release.cc reporter.cc shard.cc shard_open.cc shard_options.cc
  meter.cc slow_disk.cc upgrade.cc deletions.cc reshard.cc)
target_link_libraries(sluice_shard PUBLIC sluice_config sluice_replication sluice_serving sluice_state sluice_upkeep)
