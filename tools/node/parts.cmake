sluice_tools_part(node
  node/directory.cc node/disk_watch.cc node/huge_heap.cc node/inspect_directory.cc node/inspect_report.cc
  node/inspect_start.cc node/notices.cc node/options.cc node/service_manager.cc node/stop_deadline.cc
  doctor/directory_facts.cc doctor/disk_findings.cc doctor/facts.cc doctor/findings.cc
  doctor/start_facts.cc doctor/start_findings.cc node/inspect_files.cc
  monitor/cluster_watch.cc monitor/http_server.cc monitor/node_monitor.cc monitor/overview.cc monitor/page_feed.cc
  monitor/group_rows.cc monitor/process_metrics.cc
  commands/doctor.cc commands/init.cc commands/inspect.cc commands/join.cc commands/seeds.cc
  commands/address_change.cc commands/start_requests.cc commands/recover.cc commands/node_command.cc commands/serve.cc
  commands/kafka/kafka_options.cc)
sluice_cold_code(sluice_tools_node)
sluice_tools_part(recovery commands/recover_lost.cc)
sluice_cold_code(sluice_tools_recovery)
