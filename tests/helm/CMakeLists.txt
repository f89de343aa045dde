if(NOT TARGET sluice_kafka)
  return()
endif()

sluice_listener_tests(helm SLUICE_KUBERNETES=${PROJECT_SOURCE_DIR}/build/kubernetes/bin)
