if(NOT TARGET sluice_redis_log)
  return()
endif()

sluice_listener_tests(redis)

sluice_test(redis_test LIBS sluice_redis sluice_redis_log sluice_redis_text
  SOURCES conditions_test.cc repair_test.cc hold_test.cc ledger_test.cc rdb_test.cc replay_test.cc rewriter_test.cc)

# Takeovers, offsets and pieces.
add_executable(redis_primary_simulation primary_simulation.cc)
target_link_libraries(redis_primary_simulation PRIVATE sluice_redis_log)
add_executable(redis_state_simulation state_simulation.cc)
target_link_libraries(redis_state_simulation PRIVATE sluice_redis_log sluice_sim_states)
foreach(target redis_primary_simulation redis_state_simulation)
  target_compile_options(${target} PRIVATE -O0)
endforeach()
add_dependencies(sluice_tests redis_primary_simulation redis_state_simulation)
math(EXPR seeds "400 / ${SLUICE_TIME_FACTOR}")
add_test(NAME redis.PrimarySeeds COMMAND redis_primary_simulation 1 ${seeds})
add_test(NAME redis.StateSeeds COMMAND redis_state_simulation --seeds 1..3)
