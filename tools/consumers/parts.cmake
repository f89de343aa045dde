sluice_tools_part(consumers
  consumers/consumers.cc consumers/lag.cc consumers/named_read.cc consumers/report.cc
  consumers/retention_waits.cc
  consumers/kafka_store.cc consumers/session_store.cc monitor/consumer_watch.cc commands/consumer.cc
  commands/follow.cc commands/follow_state.cc commands/standby.cc)
sluice_cold_code(sluice_tools_consumers)
