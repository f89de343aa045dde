sluice_test(access_test LIBS sluice_access SOURCES register_test.cc rights_test.cc)
