# Takeovers, offsets and pieces. They do no IO, so the simulator runs them.
add_library(sluice_redis_log STATIC log/entry.cc log/ledger.cc)
target_link_libraries(sluice_redis_log PUBLIC sluice_options)

# What is parsed of Redis and its settings.
add_library(sluice_redis_text STATIC child/rdb_digest.cc child/rdb_input.cc child/resp.cc child/settings.cc)
target_sources(sluice_redis_text PRIVATE child/rewriter.cc)
target_link_libraries(sluice_redis_text PUBLIC sluice_options)

# The path of commands and replies.
add_library(sluice_redis_proxy STATIC
  proxy/cipher.cc proxy/client_list.cc proxy/connection.cc proxy/loop.cc proxy/primary.cc proxy/proxy.cc
  proxy/session.cc proxy/sockets.cc)
target_link_libraries(sluice_redis_proxy
  PUBLIC sluice_redis_log sluice_redis_text sluice_listeners_loop sluice_listeners_tls sluice_engine OpenSSL::SSL)

# Redis' process, and its replica.
add_library(sluice_redis STATIC
  child/acl.cc child/channel.cc child/process.cc child/secrets.cc child/redis_process.cc
  cluster.cc conditions.cc machine.cc service.cc)
target_sources(sluice_redis PRIVATE child/load_check.cc
  repair/alarms.cc repair/comparer.cc repair/findings.cc repair/recover.cc repair/repair.cc repair/skipper.cc)
target_link_libraries(sluice_redis PUBLIC sluice_redis_proxy sluice_listeners_control sluice_system sluice_client fmt::fmt)

# Import and export.
add_library(sluice_redis_move STATIC
  import.cc move/export.cc move/hold_writer.cc move/live_import.cc move/log_reader.cc move/own_redis.cc move/rdb_file.cc
  move/source.cc move/source_link.cc move/source_sentinels.cc)
target_link_libraries(sluice_redis_move PUBLIC sluice_redis)
sluice_cold_code(sluice_redis_move)

# The port that answers Sentinel's discovery commands.
add_library(sluice_redis_sentinel STATIC sentinel/connection.cc sentinel/probe.cc sentinel/sentinel.cc sentinel/session.cc
  sentinel/silence_check.cc)
target_link_libraries(sluice_redis_sentinel PUBLIC sluice_redis_proxy fmt::fmt)
sluice_cold_code(sluice_redis_sentinel)

set(commands ${PROJECT_SOURCE_DIR}/tools/commands/redis)
add_executable(sluice-redis
  ${commands}/import.cc ${commands}/main.cc ${commands}/node_tls.cc ${commands}/redis_options.cc ${commands}/serve.cc)
target_sources(sluice-redis PRIVATE ${commands}/export.cc ${commands}/recover.cc ${commands}/sentinel_options.cc)
target_link_libraries(sluice-redis PRIVATE sluice_redis_move sluice_redis_sentinel sluice_tools sluice_tls sluice_jemalloc)
set_target_properties(sluice-redis PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools)
add_dependencies(sluice_programs sluice-redis)
sluice_cold_code(sluice_redis_text sluice_redis sluice-redis)
