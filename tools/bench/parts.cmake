sluice_tools_part(load
  bench/clients.cc bench/consumer.cc bench/consumers.cc bench/dialer.cc bench/driver.cc bench/json_events.cc bench/load.cc
  bench/local.cc bench/loop.cc bench/measure.cc bench/segment_count.cc bench/segment_watch.cc
  bench/session.cc bench/verify.cc bench/warm_up.cc)
# Groups and settings of a running cluster that a measurement uses.
sluice_tools_part(scratch bench/group_use.cc bench/durability.cc bench/leftovers.cc bench/named_groups.cc
  bench/scratch.cc bench/trials.cc tune/users_data.cc)
sluice_tools_part(sweep bench/arguments.cc bench/merge.cc bench/plots.cc bench/rate_search.cc bench/shapes.cc
  bench/sweep.cc bench/sweep_report.cc bench/sweep_verdict.cc)
sluice_cold_code(sluice_tools_scratch sluice_tools_sweep)
sluice_tools_part(reports
  cli/svg_plot.cc
  bench/cluster.cc bench/compare.cc bench/figures.cc bench/nodes.cc bench/report.cc bench/run.cc bench/runs.cc
  bench/settings.cc
  tune/choice.cc tune/disk_facts.cc tune/disk_probe.cc tune/disk_report.cc tune/plot.cc tune/report.cc tune/result.cc
  tune/run.cc tune/search.cc tune/verdict.cc
  tune/cluster.cc tune/knobs.cc tune/settings_file.cc
  commands/bench.cc commands/tune.cc)
sluice_cold_code(sluice_tools_reports)
