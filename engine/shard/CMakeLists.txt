add_library(sluice_shard STATIC
  shard.cc shard_archive.cc shard_idle.cc shard_open.cc cursor.cc name_desk.cc meter.cc meter_placement.cc meter_tolerance.cc
  inbound/access_changes.cc inbound/access_keeper.cc inbound/connections.cc inbound/gate.cc inbound/gate_login.cc
  inbound/hello_rules.cc inbound/hellos.cc
  cluster/admission.cc cluster/arrival_watch.cc cluster/auto_membership.cc cluster/certificate_watch.cc
  cluster/deletions.cc cluster/disk_pace.cc cluster/duties.cc cluster/fitness_watch.cc cluster/founding.cc cluster/group_maker.cc cluster/leadership.cc cluster/links.cc
  cluster/member_changes.cc cluster/members.cc cluster/release.cc cluster/slow_disk.cc cluster/upgrade.cc cluster/copy_keeper.cc cluster/move_steps.cc cluster/orders.cc cluster/reports.cc
  common/access_start.cc common/listener_reports.cc common/node_admission.cc common/reporter.cc
  cluster/departure.cc cluster/scout.cc common/address_book.cc common/shard_options.cc
  shard_recovery.cc cluster/lost_nodes.cc cluster/tuning.cc
  # The simulator starts nodes too, and does not link sluice_engine.
  ../node/node_start.cc ../node/reshard.cc ../node/going_alone.cc)
target_link_libraries(sluice_shard PUBLIC sluice_bootstrap sluice_config sluice_directories sluice_names sluice_planner sluice_replication sluice_serving sluice_state sluice_upkeep)
