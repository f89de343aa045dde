if(NOT TARGET sluice-etcd)
  return()
endif()

sluice_listener_tests(etcd SLUICE_KUBERNETES=${PROJECT_SOURCE_DIR}/build/kubernetes/bin)
sluice_long(kubernetes TESTS etcd.KubernetesTest.test_one_apiserver_with_a_client_certificate_outlasts_the_leader)
