if(NOT TARGET sluice-etcd)
  return()
endif()

sluice_listener_tests(etcd)
