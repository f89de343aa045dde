sluice_test(replication_test THREADS LIBS sluice_replication sluice_upkeep
            SOURCES ../client/allocations.cc ../client/fake_io.cc
                    catch_up_reader_test.cc peer_dialer_test.cc
                    peer_directories_test.cc peer_link_test.cc upkeep_test.cc)
