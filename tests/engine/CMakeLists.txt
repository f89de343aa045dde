sluice_test(engine_test THREADS
  LIBS sluice_engine sluice_client sluice::engine
  SOURCES cluster_test.cc embed_example.cc example_test.cc host_test.cc local_client_test.cc local_outcome_test.cc
          local_writer_test.cc machine_test.cc nodes.cc resident_test.cc resources_test.cc)
# It sees the public headers alone, as a program of somebody else does.
set_source_files_properties(embed_example.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_compile_definitions(engine_test PRIVATE
  SLUICE_ENGINE_README="${PROJECT_SOURCE_DIR}/docs/library/embed.md"
  SLUICE_EMBED_EXAMPLE="${CMAKE_CURRENT_SOURCE_DIR}/embed_example.cc")
target_sources(engine_test PRIVATE bundle_test.cc consumer_test.cc history_test.cc idle_names_test.cc ledger_test.cc
                                    log_writer_test.cc session_test.cc)
target_link_libraries(engine_test PRIVATE sluice_session)
