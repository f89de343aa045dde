# What entries pass through, in backups and in the archive.
sluice_tools_part(sluice_tools parts
  archive/history.cc archive/record_cache.cc
  backup/copier.cc backup/format.cc backup/log_import.cc backup/log_restorer.cc backup/packing.cc backup/part_reader.cc
  backup/parts.cc backup/read_queue.cc backup/stream.cc backup/taker.cc backup/taker_archive.cc)
sluice_quick_code(sluice_tools_parts)
sluice_tools_part(sluice_tools backup
  archive/disk_forecast.cc archive/node_archive.cc archive/options.cc archive/published.cc archive/uploader.cc
  backup/copy_place.cc backup/copy_protections.cc backup/deleted_logs.cc backup/endpoint.cc backup/expiry.cc
  backup/expiry_plan.cc backup/fresh_run.cc backup/hand_over.cc backup/history.cc backup/holds.cc backup/import_target.cc
  backup/index.cc backup/joining.cc backup/log_at.cc backup/log_planner.cc backup/mode_file.cc backup/new_node.cc
  backup/plan.cc backup/quiet_logs.cc backup/report.cc backup/sampler.cc backup/shares.cc backup/single_log.cc
  backup/snapshots.cc backup/store.cc backup/survey.cc backup/tears.cc backup/users_file.cc
  commands/archive.cc commands/backup.cc commands/backup_follower.cc commands/copy.cc commands/copy_figures.cc
  commands/restore.cc)
sluice_cold_code(sluice_tools_backup)
