add_library(sluice_admin STATIC
  cluster.cc errors.cc
  groups.cc group_names.cc group_properties.cc default_offsets.cc reserved_epoch.cc
  members.cc standbys.cc successor.cc survey.cc)
target_link_libraries(sluice_admin PUBLIC sluice_client)
sluice_cold_code(sluice_admin)
