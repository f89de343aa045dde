add_library(sluice_join STATIC directory.cc join.cc)
target_link_libraries(sluice_join PUBLIC sluice_config PRIVATE sluice_access sluice_catalogue sluice_directories fmt::fmt)
