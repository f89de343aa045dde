sluice_tools_part(sluice_tools_base load
  cli/output_writer.cc cli/text.cc cli/text_decoder.cc
  bench/clients.cc bench/consumer.cc bench/consumers.cc bench/dialer.cc bench/driver.cc bench/json_events.cc bench/load.cc
  bench/local.cc bench/loop.cc bench/measure.cc bench/segment_count.cc bench/segment_watch.cc
  bench/session.cc bench/verify.cc bench/warm_up.cc)
sluice_tools_part(sluice_tools_base reports
  cli/svg_plot.cc
  bench/arguments.cc bench/cluster.cc bench/compare.cc bench/durability.cc bench/figures.cc bench/group_use.cc
  bench/leftovers.cc bench/merge.cc bench/named_groups.cc bench/nodes.cc bench/plots.cc bench/rate_search.cc bench/report.cc
  bench/run.cc bench/runs.cc bench/scratch.cc bench/settings.cc bench/shapes.cc bench/sweep.cc bench/sweep_report.cc
  bench/sweep_verdict.cc bench/trials.cc tune/users_data.cc commands/bench.cc)
sluice_cold_code(sluice_tools_reports)
