add_library(sluice_access STATIC
  access_file.cc audit_log.cc changes.cc exposure.cc guest.cc import.cc needs.cc node_access.cc principals.cc register.cc removals.cc rights.cc)
target_link_libraries(sluice_access PUBLIC sluice_config sluice_storage sluice_tls Threads::Threads)
