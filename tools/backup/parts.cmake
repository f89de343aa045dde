sluice_tools_part(backup
  backup/expiry.cc backup/history.cc backup/packing.cc backup/report.cc commands/backup_follower.cc
  backup/copier.cc backup/copy_place.cc backup/copy_protections.cc backup/hand_over.cc backup/format.cc backup/log_planner.cc
  backup/log_restorer.cc backup/new_node.cc backup/plan.cc backup/snapshots.cc backup/store.cc
  backup/holds.cc backup/read_queue.cc backup/stream.cc backup/taker.cc commands/backup.cc commands/copy.cc commands/copy_figures.cc commands/restore.cc
  backup/deleted_logs.cc backup/mode_file.cc backup/sampler.cc backup/shares.cc backup/tears.cc backup/users_file.cc
  backup/import_target.cc backup/log_import.cc backup/part_reader.cc backup/parts.cc backup/single_log.cc backup/fresh_run.cc
  backup/endpoint.cc backup/log_at.cc backup/quiet_logs.cc backup/survey.cc
  backup/expiry_plan.cc backup/index.cc backup/joining.cc backup/taker_archive.cc)
sluice_quick_code(sluice_tools_backup)
