add_library(sluice_admin STATIC
  cluster.cc errors.cc
  groups.cc
  members.cc)
target_link_libraries(sluice_admin PUBLIC sluice_client)
sluice_cold_code(sluice_admin)
