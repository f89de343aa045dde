add_library(sluice_c STATIC boundary.cc feed.cc join.cc machine.cc node.cc queue.cc replica.cc session.cc writer.cc)
target_compile_definitions(sluice_c PRIVATE SLUICE_VERSION="${PROJECT_VERSION}")
target_link_libraries(sluice_c PUBLIC sluice_session sluice_engine PRIVATE sluice_join)
sluice_quick_code(sluice_c)
