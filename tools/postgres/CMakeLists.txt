sluice_flatbuffers(sluice_postgres_fbs records.fbs)
# The rules, without a cluster, a server or a socket: what tests/postgres runs.
add_library(sluice_postgres_log STATIC
  archive.cc backups.cc history.cc lineage.cc local_wal.cc receiver.cc record.cc recovery_target.cc
  segment_source.cc standby_names.cc take_over.cc wal_position.cc wal_reader.cc wal_record.cc)
target_link_libraries(sluice_postgres_log PUBLIC sluice_options sluice_postgres_fbs sluice_system fmt::fmt)

# Also part of `sluice`.
add_library(sluice_wal_get STATIC child.cc claim_file.cc cluster_log.cc options.cc target_file.cc wal_get.cc)
target_compile_definitions(sluice_wal_get PRIVATE SLUICE_VERSION="${PROJECT_VERSION}")
target_link_libraries(sluice_wal_get PUBLIC sluice_postgres_log sluice_tools)
sluice_quick_code(sluice_wal_get)

# A program of its own: `sluice` builds and runs without libpq.
pkg_check_modules(PQ IMPORTED_TARGET libpq)
if(NOT PQ_FOUND)
  message(STATUS "no libpq (tools/install-deps postgres): `sluice postgres` is not built")
  return()
endif()
add_executable(sluice-postgres
  archive_command.cc backup.cc backup_config.cc check.cc claim.cc commit_settings.cc config_files.cc connection.cc
  expire.cc main.cc pq_server.cc protect.cc receive.cc restore.cc server_config.cc standby.cc)
target_compile_definitions(sluice-postgres PRIVATE SLUICE_VERSION="${PROJECT_VERSION}")
target_link_libraries(sluice-postgres PRIVATE sluice_wal_get PkgConfig::PQ CLI11::CLI11)
set_target_properties(sluice-postgres PROPERTIES RUNTIME_OUTPUT_DIRECTORY
                                                 ${PROJECT_BINARY_DIR}/tools)
target_link_libraries(sluice-postgres PRIVATE sluice_jemalloc)
add_dependencies(sluice_programs sluice-postgres)
sluice_quick_code(sluice-postgres)
