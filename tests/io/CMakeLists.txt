sluice_test(io_test THREADS LIBS sluice_io
            SOURCES busy_poll_test.cc files_test.cc gathering_test.cc limits_test.cc lock_test.cc
                    loop_test.cc name_lookup_test.cc quick_ack_test.cc sockets_test.cc timer_heap_test.cc)
# On its own: it replaces operator new.
sluice_test(io_allocation_test THREADS LIBS sluice_io SOURCES allocation_test.cc)

# Each test of the interface runs again with the other implementation.
foreach(program io_test io_allocation_test)
  gtest_discover_tests(${program} DISCOVERY_MODE PRE_TEST TEST_FILTER "*Test.*" TEST_SUFFIX .epoll
                       PROPERTIES TIMEOUT 300 ENVIRONMENT SLUICE_IO=epoll)
endforeach()
