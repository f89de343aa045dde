sluice_tools_part(archive
  archive/disk_forecast.cc archive/history.cc archive/node_archive.cc archive/options.cc archive/published.cc
  archive/record_cache.cc archive/uploader.cc commands/archive.cc)
sluice_quick_code(sluice_tools_archive)
