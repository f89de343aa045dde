add_library(sluice_names STATIC binding.cc directory.cc directory_log.cc keeper.cc page.cc rebuild.cc spares.cc)
target_link_libraries(sluice_names PUBLIC sluice_admin)
