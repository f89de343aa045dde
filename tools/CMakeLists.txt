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
  INTERFACE sluice_options sluice_system sluice_engine sluice_admin fmt::fmt nlohmann_json::nlohmann_json)

# sluice_tools_part(<name> <source>...): files of sluice_tools that are compiled as one. Each part pays
# for nlohmann's templates once, and only `options` for those of CLI11 and toml++.
function(sluice_tools_part name)
  add_library(sluice_tools_${name} OBJECT ${ARGN})
  target_link_libraries(sluice_tools_${name} PRIVATE sluice_tools_headers)
  target_sources(sluice_tools PRIVATE $<TARGET_OBJECTS:sluice_tools_${name}>)
endfunction()

sluice_tools_part(options
  cli/completion.cc cli/config_file.cc cli/help_format.cc cli/help_page.cc cli/man_page.cc cli/nearest.cc
  cli/option_set.cc cli/program.cc cli/self_description.cc cli/shared_keys.cc cli/top_keys.cc)
# What entries pass through.
sluice_tools_part(entries
  cli/input_reader.cc cli/output_writer.cc cli/text.cc cli/text_decoder.cc
  client/failed_lines.cc client/formats.cc client/line_appender.cc client/link.cc client/pipe_id.cc
  client/pipe_request.cc client/placed_read.cc
  commands/append.cc commands/pipe.cc commands/read.cc commands/replay.cc commands/kafka/topic_records.cc
  commands/kafka/partition_printer.cc
  client/last_entries.cc commands/kafka/last_records.cc commands/kafka/new_records.cc commands/kafka/topic_append.cc)
sluice_tools_part(admin
  cli/files.cc cli/moment.cc cli/progress.cc cli/sizes.cc cli/stop_signal.cc cli/table.cc cli/usage.cc
  certificates/authority.cc certificates/hosts.cc certificates/store.cc
  client/access.cc client/answers.cc client/cluster_name.cc client/cluster_options.cc client/damage_report.cc client/health.cc client/log_end.cc
  client/login.cc client/many_groups.cc client/members.cc client/participation.cc client/stage_report.cc
  client/conditions.cc client/listener_health.cc client/replica_report.cc client/time_search.cc
  client/fsync_policies.cc client/setting_text.cc
  client/group_lookup.cc client/open_cluster.cc client/owners.cc commands/group_settings.cc
  client/group_list.cc client/moves.cc client/placement.cc client/tolerance.cc
  commands/access.cc commands/group.cc commands/health.cc commands/leader.cc commands/member.cc commands/status.cc
  commands/tls.cc commands/acquire.cc commands/trim.cc commands/upgrade.cc commands/user.cc commands/kept_rights.cc
  commands/kafka/kafka_link.cc commands/kafka/topic.cc)
sluice_tools_part(config client/always_wait.cc client/settings_report.cc commands/config.cc
  commands/config_weakening.cc)
sluice_cold_code(sluice_tools_config)
sluice_cold_code(sluice_tools_options sluice_tools_admin)
foreach(folder archive backup bench consumers node objects)
  include(${folder}/parts.cmake)
endforeach()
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
