sluice_test(admin_test THREADS LIBS sluice_admin SOURCES cluster_test.cc)
