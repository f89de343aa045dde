# Claims, offsets and pieces. They do no IO, so the simulator runs them.
add_library(sluice_redis_log STATIC entry.cc ledger.cc)
target_link_libraries(sluice_redis_log PUBLIC sluice_options)
