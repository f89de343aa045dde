find_package(CLI11 REQUIRED GLOBAL)
find_package(tomlplusplus REQUIRED GLOBAL)
find_package(nlohmann_json REQUIRED GLOBAL)
find_package(spdlog REQUIRED GLOBAL)
include(${PROJECT_SOURCE_DIR}/cmake/jemalloc.cmake)

add_subdirectory(system)

# Everything but main(), for the tests.
add_library(sluice_tools STATIC)
target_compile_definitions(sluice_tools PRIVATE SLUICE_VERSION="${PROJECT_VERSION}")
target_link_libraries(sluice_tools PUBLIC sluice_tools_headers)
add_library(sluice_tools_headers INTERFACE)
target_link_libraries(sluice_tools_headers
  INTERFACE sluice_options sluice_system sluice_engine sluice_client fmt::fmt nlohmann_json::nlohmann_json)

# sluice_tools_part(<name> <source>...): files of sluice_tools that are compiled as one. Each part pays
# for nlohmann's templates once, and only `options` for those of CLI11 and toml++.
function(sluice_tools_part name)
  add_library(sluice_tools_${name} OBJECT ${ARGN})
  target_link_libraries(sluice_tools_${name} PRIVATE sluice_tools_headers)
  target_sources(sluice_tools PRIVATE $<TARGET_OBJECTS:sluice_tools_${name}>)
endfunction()

sluice_tools_part(options
  cli/completion.cc cli/config_file.cc cli/help_format.cc cli/help_page.cc cli/man_page.cc cli/nearest.cc
  cli/option_set.cc cli/program.cc cli/self_description.cc cli/shared_keys.cc)
# What entries pass through.
sluice_tools_part(entries
  cli/input_reader.cc cli/output_writer.cc cli/text.cc cli/text_decoder.cc
  client/failed_lines.cc client/formats.cc client/line_appender.cc client/loop.cc client/pipe_id.cc
  client/pipe_request.cc client/placed_read.cc
  commands/append.cc commands/pipe.cc commands/read.cc commands/kafka/topic_records.cc
  commands/kafka/partition_printer.cc
  client/last_entries.cc commands/kafka/last_records.cc commands/kafka/new_records.cc commands/kafka/topic_append.cc)
sluice_tools_part(load
  bench/consumer.cc bench/consumers.cc bench/dialer.cc bench/driver.cc bench/json_events.cc bench/load.cc
  bench/local.cc bench/loop.cc bench/measure.cc bench/segment_count.cc bench/segment_watch.cc
  bench/verify.cc bench/warm_up.cc)
# Groups and settings of a running cluster that a measurement uses.
sluice_tools_part(scratch bench/calls.cc bench/durability.cc bench/leftovers.cc bench/native_groups.cc
  bench/scratch.cc bench/trials.cc tune/users_data.cc commands/kafka/partition_groups.cc)
sluice_tools_part(sweep bench/arguments.cc bench/plots.cc bench/shapes.cc bench/sweep.cc bench/sweep_report.cc)
sluice_cold_code(sluice_tools_scratch sluice_tools_sweep)
sluice_tools_part(backup
  backup/expiry.cc backup/history.cc backup/packing.cc backup/report.cc commands/backup_follower.cc
  backup/copier.cc backup/copy_place.cc backup/file.cc backup/format.cc backup/log_planner.cc
  backup/log_restorer.cc backup/new_node.cc backup/plan.cc backup/remote.cc backup/snapshots.cc backup/store.cc
  backup/holds.cc backup/stream.cc backup/taker.cc commands/backup.cc commands/copy.cc commands/restore.cc
  backup/age_limits.cc backup/mode_file.cc backup/sampler.cc backup/shares.cc backup/tears.cc backup/users_file.cc)
sluice_tools_part(admin
  cli/files.cc cli/moment.cc cli/progress.cc cli/sizes.cc cli/stop_signal.cc cli/table.cc cli/usage.cc
  certificates/authority.cc certificates/hosts.cc certificates/store.cc
  client/access.cc client/answers.cc client/cluster_name.cc client/damage_report.cc client/health.cc client/log_end.cc
  client/login.cc client/members.cc client/participation.cc client/stage_report.cc client/status_board.cc
  client/conditions.cc client/listener_health.cc client/replica_report.cc client/time_search.cc
  client/cluster_settings.cc client/fsync_policies.cc client/setting_text.cc
  client/group_lookup.cc client/log_marks.cc commands/group_settings.cc
  client/group_list.cc client/moves.cc client/placement.cc client/successor.cc client/tolerance.cc
  commands/access.cc commands/group.cc commands/health.cc commands/leader.cc commands/member.cc commands/status.cc
  commands/tls.cc commands/trim.cc commands/upgrade.cc commands/user.cc
  commands/kafka/kafka_link.cc commands/kafka/open_transactions.cc commands/kafka/topic.cc)
sluice_tools_part(config client/always_wait.cc client/settings_report.cc commands/config.cc
  commands/config_weakening.cc)
sluice_cold_code(sluice_tools_config)
sluice_tools_part(node
  node/descriptors.cc node/directory.cc node/disk_watch.cc node/huge_heap.cc node/inspect_directory.cc node/inspect_report.cc
  node/inspect_start.cc node/notices.cc node/options.cc node/service_manager.cc node/stop_deadline.cc
  doctor/directory_facts.cc doctor/disk_findings.cc doctor/facts.cc doctor/findings.cc
  doctor/start_facts.cc doctor/start_findings.cc node/inspect_files.cc
  monitor/cluster_watch.cc monitor/http_server.cc monitor/node_monitor.cc monitor/overview.cc monitor/page_feed.cc
  monitor/group_rows.cc monitor/process_metrics.cc
  commands/doctor.cc commands/init.cc commands/inspect.cc commands/join.cc commands/seeds.cc
  commands/address_change.cc commands/start_requests.cc commands/recover.cc commands/serve.cc
  commands/kafka/kafka_options.cc)
sluice_tools_part(consumers
  consumers/consumers.cc consumers/lag.cc consumers/link.cc consumers/named_read.cc consumers/report.cc
  consumers/retention_waits.cc
  consumers/kafka_store.cc consumers/session_store.cc monitor/consumer_watch.cc commands/consumer.cc)
sluice_cold_code(sluice_tools_consumers)
sluice_tools_part(reports
  cli/svg_plot.cc
  bench/cluster.cc bench/compare.cc bench/figures.cc bench/nodes.cc bench/report.cc bench/run.cc bench/runs.cc
  bench/settings.cc
  tune/choice.cc tune/disk_facts.cc tune/disk_probe.cc tune/disk_report.cc tune/plot.cc tune/report.cc tune/result.cc
  tune/run.cc tune/search.cc tune/verdict.cc
  tune/cluster.cc tune/knobs.cc tune/settings_file.cc
  commands/bench.cc commands/tune.cc)
sluice_cold_code(sluice_tools_options sluice_tools_admin sluice_tools_node sluice_tools_reports)
sluice_quick_code(sluice_tools_backup)
sluice_tools_part(recovery commands/recover_lost.cc)
sluice_cold_code(sluice_tools_recovery)
target_link_libraries(sluice_tools PRIVATE sluice_recovery)
target_link_libraries(sluice_tools PRIVATE sluice_bootstrap sluice_join sluice_planner)
target_link_libraries(sluice_tools_options PRIVATE CLI11::CLI11 tomlplusplus::tomlplusplus)
target_link_libraries(sluice_tools_node PRIVATE spdlog::spdlog)
target_link_libraries(sluice_tools PRIVATE sluice_session tomlplusplus::tomlplusplus spdlog::spdlog)

# It stands alone, because each commit changes it.
target_sources(sluice_tools PRIVATE cli/version.cc)
# Looked up by each build: results name the commit that measured them.
add_custom_target(sluice_commit
  COMMAND ${CMAKE_COMMAND} -DSOURCE_DIR=${PROJECT_SOURCE_DIR}
          -DOUTPUT=${PROJECT_BINARY_DIR}/generated/tools/cli/commit_generated.h
          -P ${PROJECT_SOURCE_DIR}/cmake/commit.cmake
  BYPRODUCTS ${PROJECT_BINARY_DIR}/generated/tools/cli/commit_generated.h
  COMMENT "git commit" VERBATIM)
add_dependencies(sluice_tools sluice_commit)
target_link_libraries(sluice_tools
  PUBLIC sluice_options sluice_engine sluice_client fmt::fmt nlohmann_json::nlohmann_json
  PRIVATE CLI11::CLI11 tomlplusplus::tomlplusplus spdlog::spdlog)

# The status page is part of the program. So is libevent where it has archives: most commands never use it.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS monitor/page.html)
file(READ monitor/page.html page)
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/generated/tools/monitor/page_generated.h
     CONTENT "inline constexpr const char* kStatusPage = R\"page(@page@)page\";\n" @ONLY)
foreach(part extra core)
  find_library(SLUICE_EVENT_${part} NAMES libevent_${part}.a event_${part} REQUIRED)
  target_link_libraries(sluice_tools PRIVATE ${SLUICE_EVENT_${part}})
endforeach()

add_executable(sluice sluice.cc)
target_compile_definitions(sluice PRIVATE SLUICE_VERSION="${PROJECT_VERSION}")
target_link_libraries(sluice PRIVATE sluice_tools sluice_wal_get sluice_jemalloc CLI11::CLI11)
# What is installed: the folders below add their programs.
add_custom_target(sluice_programs DEPENDS sluice)
add_subdirectory(postgres)
add_subdirectory(listeners)
target_link_libraries(sluice_tools_headers INTERFACE sluice_kafka)
