sluice_test(access_test LIBS sluice_access SOURCES audit_log_test.cc guest_test.cc names_test.cc principals_test.cc register_test.cc rights_test.cc waiting_trims_test.cc)
