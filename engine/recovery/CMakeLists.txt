add_library(sluice_recovery STATIC recovery.cc verdict.cc)
target_link_libraries(sluice_recovery PUBLIC sluice_admin)
sluice_cold_code(sluice_recovery)
