find_package(CLI11 REQUIRED GLOBAL)
find_package(tomlplusplus REQUIRED GLOBAL)
find_package(nlohmann_json REQUIRED GLOBAL)
find_package(spdlog REQUIRED GLOBAL)
include(${PROJECT_SOURCE_DIR}/cmake/jemalloc.cmake)

add_subdirectory(system)

add_library(sluice_tools_headers INTERFACE)
target_link_libraries(sluice_tools_headers
  INTERFACE sluice_options sluice_system sluice_engine sluice_admin fmt::fmt nlohmann_json::nlohmann_json)
# What `sluice bench` and its nodes need. tools/quickstart builds it first.
add_library(sluice_tools_base STATIC)
target_link_libraries(sluice_tools_base
  PUBLIC sluice_tools_headers
  PRIVATE sluice_join sluice_session CLI11::CLI11 tomlplusplus::tomlplusplus spdlog::spdlog)
# Everything else but main(), which the tests and the other programs use too.
add_library(sluice_tools STATIC)
target_link_libraries(sluice_tools PUBLIC sluice_tools_base sluice_kafka PRIVATE sluice_recovery)

# sluice_tools_part(<library> <name> <source>...): files of one of these two libraries that are compiled as one.
# A part costs five to ten seconds for its headers and their templates, so a new file joins one that exists.
function(sluice_tools_part library name)
  add_library(sluice_tools_${name} OBJECT ${ARGN})
  target_link_libraries(sluice_tools_${name} PRIVATE sluice_tools_headers)
  if(library STREQUAL "sluice_tools")
    target_link_libraries(sluice_tools_${name} PRIVATE sluice_kafka)
  endif()
  target_sources(${library} PRIVATE $<TARGET_OBJECTS:sluice_tools_${name}>)
endfunction()

# Only this part pays for the templates of CLI11 and toml++.
sluice_tools_part(sluice_tools_base options
  cli/completion.cc cli/config_file.cc cli/help_format.cc cli/help_page.cc cli/man_page.cc cli/nearest.cc
  cli/option_set.cc cli/program.cc cli/self_description.cc cli/shared_keys.cc cli/top_keys.cc)
target_link_libraries(sluice_tools_options PRIVATE CLI11::CLI11 tomlplusplus::tomlplusplus)
# The start of a node, and the connection of a command to its cluster.
sluice_tools_part(sluice_tools_base node
  cli/files.cc cli/moment.cc cli/progress.cc cli/sizes.cc cli/stop_signal.cc cli/table.cc cli/usage.cc
  client/access.cc client/answers.cc client/cluster_name.cc client/cluster_options.cc client/conditions.cc
  client/damage_report.cc client/formats.cc client/fsync_policies.cc client/group_lookup.cc client/link.cc client/listener_health.cc
  client/login.cc client/members.cc client/open_cluster.cc client/owners.cc client/participation.cc client/placement.cc
  client/replica_report.cc client/setting_text.cc client/stage_report.cc
  node/directory.cc node/disk_watch.cc node/huge_heap.cc node/notices.cc node/options.cc node/service_manager.cc
  node/stop_deadline.cc
  commands/address_change.cc commands/join.cc commands/node_command.cc commands/seeds.cc commands/start_requests.cc)
target_link_libraries(sluice_tools_node PRIVATE spdlog::spdlog)
# What entries pass through.
sluice_tools_part(sluice_tools entries
  cli/input_reader.cc
  client/failed_lines.cc client/last_entries.cc client/line_appender.cc client/pipe_id.cc
  client/pipe_request.cc client/placed_read.cc
  commands/append.cc commands/follow.cc commands/follow_state.cc commands/pipe.cc commands/read.cc commands/replay.cc
  commands/kafka/last_records.cc commands/kafka/new_records.cc commands/kafka/partition_printer.cc
  commands/kafka/topic_append.cc commands/kafka/topic_records.cc)
# Commands that administer a cluster.
sluice_tools_part(sluice_tools admin
  certificates/authority.cc certificates/hosts.cc certificates/store.cc
  client/always_wait.cc client/group_list.cc client/health.cc client/log_end.cc client/many_groups.cc client/moves.cc
  client/settings_report.cc client/time_search.cc client/tolerance.cc
  commands/access.cc commands/acquire.cc commands/config.cc commands/config_weakening.cc commands/group.cc
  commands/group_settings.cc commands/health.cc commands/init.cc commands/kept_rights.cc commands/leader.cc
  commands/member.cc commands/status.cc commands/tls.cc commands/trim.cc commands/upgrade.cc commands/user.cc
  commands/kafka/kafka_link.cc commands/kafka/topic.cc)
# Commands that watch, tune and repair a node or its consumers.
sluice_tools_part(sluice_tools care
  consumers/consumers.cc consumers/kafka_store.cc consumers/lag.cc consumers/named_read.cc consumers/report.cc
  consumers/retention_waits.cc consumers/session_store.cc
  doctor/directory_facts.cc doctor/disk_findings.cc doctor/facts.cc doctor/findings.cc doctor/start_facts.cc
  doctor/start_findings.cc
  monitor/cluster_watch.cc monitor/consumer_watch.cc monitor/group_rows.cc monitor/http_server.cc monitor/node_monitor.cc
  monitor/overview.cc monitor/page_feed.cc monitor/process_metrics.cc
  node/inspect_directory.cc node/inspect_files.cc node/inspect_report.cc node/inspect_start.cc
  tune/choice.cc tune/cluster.cc tune/disk_facts.cc tune/disk_probe.cc tune/disk_report.cc tune/knobs.cc tune/plot.cc
  tune/report.cc tune/result.cc tune/run.cc tune/search.cc tune/settings_file.cc tune/verdict.cc
  commands/consumer.cc commands/doctor.cc commands/inspect.cc
  commands/recover.cc commands/recover_lost.cc commands/serve.cc commands/standby.cc commands/tune.cc
  commands/kafka/kafka_options.cc)
sluice_cold_code(sluice_tools_options sluice_tools_node sluice_tools_admin sluice_tools_care)
foreach(folder backup bench objects)
  include(${folder}/parts.cmake)
endforeach()

# It stands alone, because each commit changes it.
target_sources(sluice_tools_base PRIVATE cli/version.cc)
target_compile_definitions(sluice_tools_base PRIVATE SLUICE_VERSION="${PROJECT_VERSION}")
# Looked up by each build: results name the commit that measured them.
add_custom_target(sluice_commit
  COMMAND ${CMAKE_COMMAND} -DSOURCE_DIR=${PROJECT_SOURCE_DIR}
          -DOUTPUT=${PROJECT_BINARY_DIR}/generated/tools/cli/commit_generated.h
          -P ${PROJECT_SOURCE_DIR}/cmake/commit.cmake
  BYPRODUCTS ${PROJECT_BINARY_DIR}/generated/tools/cli/commit_generated.h
  COMMENT "git commit" VERBATIM)
add_dependencies(sluice_tools_base sluice_commit)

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
add_executable(sluice_first_table EXCLUDE_FROM_ALL first_table.cc)
target_link_libraries(sluice_first_table PRIVATE sluice_tools_base sluice_jemalloc)
sluice_cold_code(sluice sluice_first_table sluice_tools_base)
# What is installed: the folders below add their programs.
add_custom_target(sluice_programs DEPENDS sluice)
add_subdirectory(postgres)
add_subdirectory(listeners)
