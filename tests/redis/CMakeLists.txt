if(NOT TARGET sluice_redis_log)
  return()
endif()

sluice_listener_tests(redis)
