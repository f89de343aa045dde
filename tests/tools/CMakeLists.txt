sluice_test(tools_test THREADS
  LIBS sluice_tools CLI11::CLI11
  SOURCES config_test.cc
          cli/files_test.cc cli/histogram_test.cc cli/input_test.cc cli/moment_test.cc cli/option_set_test.cc
          cli/stop_signal_test.cc
          cli/svg_plot_test.cc cli/text_test.cc cli/usage_test.cc
          client/answers_test.cc client/failed_lines_test.cc client/health_test.cc client/line_appender_test.cc
          client/listener_health_test.cc
          client/log_end_test.cc client/participation_test.cc client/pipe_id_test.cc client/pipe_request_test.cc
          client/placed_read_test.cc client/placement_test.cc client/stage_report_test.cc client/tolerance_test.cc
          client/owners_test.cc client/time_search_test.cc
          doctor/findings_test.cc node/notices_test.cc
          bench/cluster_test.cc bench/compare_test.cc bench/consumer_test.cc bench/dialer_test.cc bench/load_test.cc
          bench/report_test.cc bench/retention_test.cc bench/runs_test.cc bench/segment_count_test.cc bench/segment_watch_test.cc
          bench/payload_test.cc bench/settings_test.cc bench/timeline_test.cc bench/verify_test.cc
          node/disk_watch_test.cc tune/report_test.cc tune/search_test.cc monitor/overview_test.cc
          monitor/readiness_test.cc tune/choice_test.cc)

sluice_test(backup_test LIBS sluice_tools SOURCES archive_expiry_test.cc backup_test.cc objects_test.cc)

# Runs the binary itself.
sluice_test(tools_command_test THREADS LIBS sluice_tools
            SOURCES command_test.cc node_command_test.cc run_command.cc)
target_compile_definitions(tools_command_test PRIVATE SLUICE_BINARY="$<TARGET_FILE:sluice>")
add_dependencies(tools_command_test sluice)
