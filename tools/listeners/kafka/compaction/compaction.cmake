# The format of a base, and the cleaner. They do no IO.
add_library(sluice_kafka_cleaner STATIC
  compaction/base_format.cc compaction/cleaner.cc compaction/compressor.cc compaction/key_hash.cc
  compaction/latest_offsets.cc compaction/pass_input.cc compaction/schedule.cc)
target_link_libraries(sluice_kafka_cleaner PUBLIC sluice_kafka_groups PRIVATE PkgConfig::KAFKA_CODECS)
sluice_quick_code(sluice_kafka_cleaner)

target_sources(sluice_kafka PRIVATE
  compaction/compaction_service.cc compaction/partition_compactor.cc compaction/scratch_file.cc data/base_reader.cc)
target_link_libraries(sluice_kafka_state PUBLIC sluice_kafka_cleaner)
