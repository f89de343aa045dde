if(NOT TARGET sluice_redis_log)
  return()
endif()

sluice_listener_tests(redis)

sluice_test(redis_conditions_test LIBS sluice_redis SOURCES conditions_test.cc)

# Claims, offsets and pieces.
sluice_test(redis_ledger_test LIBS sluice_redis_log SOURCES hold_test.cc ledger_test.cc)
add_executable(redis_primary_simulation primary_simulation.cc)
target_link_libraries(redis_primary_simulation PRIVATE sluice_redis_log)
add_executable(redis_state_simulation state_simulation.cc)
target_link_libraries(redis_state_simulation PRIVATE sluice_redis_log sluice_sim_states)
foreach(target redis_ledger_test redis_primary_simulation redis_state_simulation)
  target_compile_options(${target} PRIVATE -O0)
endforeach()
add_dependencies(sluice_tests redis_primary_simulation redis_state_simulation)
math(EXPR seeds "400 / ${SLUICE_TIME_FACTOR}")
add_test(NAME redis.PrimarySeeds COMMAND redis_primary_simulation 1 ${seeds})
add_test(NAME redis.StateSeeds COMMAND redis_state_simulation --seeds 1..3)
add_test(NAME redis.PlantedBugsFitTheSources COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted --check)
add_test(NAME redis.PlantedBugsAreFound COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/planted ${PROJECT_BINARY_DIR})
sluice_long(redis TESTS redis.PlantedBugsAreFound)
