find_package(CLI11 REQUIRED GLOBAL)
find_package(tomlplusplus REQUIRED GLOBAL)
find_package(nlohmann_json REQUIRED GLOBAL)
find_package(spdlog REQUIRED GLOBAL)
include(${PROJECT_SOURCE_DIR}/cmake/jemalloc.cmake)

if(SLUICE_COLD_BUILD)
  set(CMAKE_UNITY_BUILD ON)
endif()

# Everything but main(), for the tests. Lower folders first.
add_library(sluice_tools STATIC
  cli/completion.cc cli/config_file.cc cli/files.cc cli/help_format.cc cli/input_reader.cc cli/man_page.cc
  cli/moment.cc cli/nearest.cc cli/option_set.cc cli/output_writer.cc cli/program.cc cli/progress.cc
  cli/self_description.cc cli/sizes.cc cli/stop_signal.cc cli/svg_plot.cc cli/table.cc cli/text.cc cli/usage.cc
  cli/version.cc
  client/answers.cc client/cluster_name.cc client/failed_lines.cc client/health.cc client/line_appender.cc
  client/log_end.cc client/loop.cc client/members.cc client/participation.cc client/pipe_id.cc
  client/pipe_request.cc client/placed_read.cc client/stage_report.cc client/status_board.cc
  client/damage_report.cc client/login.cc client/time_search.cc
  client/access.cc certificates/authority.cc certificates/store.cc commands/access.cc commands/tls.cc commands/user.cc
  node/descriptors.cc node/directory.cc node/disk_watch.cc node/inspect_directory.cc node/inspect_report.cc
  node/inspect_start.cc node/notices.cc node/options.cc node/service_manager.cc
  bench/cluster.cc bench/compare.cc bench/driver.cc bench/load.cc bench/local.cc bench/loop.cc
  bench/measure.cc bench/nodes.cc bench/report.cc bench/run.cc bench/segment_watch.cc
  bench/consumer.cc bench/consumers.cc bench/figures.cc bench/runs.cc bench/settings.cc bench/verify.cc bench/warm_up.cc
  commands/doctor.cc doctor/directory_facts.cc doctor/disk_findings.cc doctor/facts.cc doctor/findings.cc
  backup/copier.cc backup/copy_place.cc backup/file.cc backup/format.cc backup/log_restorer.cc
  backup/new_node.cc backup/plan.cc backup/remote.cc backup/store.cc backup/stream.cc backup/taker.cc
  backup/snapshots.cc commands/backup.cc commands/copy.cc commands/restore.cc
  monitor/cluster_watch.cc monitor/http_server.cc monitor/node_monitor.cc monitor/overview.cc
  monitor/page_feed.cc monitor/process_metrics.cc
  tune/disk_facts.cc tune/disk_probe.cc tune/disk_report.cc tune/report.cc tune/result.cc
  tune/run.cc tune/search.cc tune/choice.cc tune/plot.cc tune/verdict.cc
  commands/append.cc commands/bench.cc commands/group.cc commands/health.cc commands/inspect.cc commands/join.cc commands/leader.cc commands/member.cc commands/more_groups.cc commands/pipe.cc commands/read.cc commands/recover.cc
  commands/serve.cc commands/status.cc commands/trim.cc commands/tune.cc commands/upgrade.cc client/formats.cc)
set_source_files_properties(cli/version.cc PROPERTIES COMPILE_DEFINITIONS
                                                      SLUICE_VERSION="${PROJECT_VERSION}")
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
# What is installed: with libpq, sluice-postgres as well.
add_custom_target(sluice_programs DEPENDS sluice)
add_subdirectory(postgres)
