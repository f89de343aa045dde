#include "tools/listeners/kafka/compaction/partition_compactor.h"

#include <optional>
#include <random>
#include <stdexcept>

#include "tools/listeners/kafka/compaction/schedule.h"
#include "tools/listeners/kafka/compaction/scratch_file.h"
#include "tools/listeners/kafka/control/local_store.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/state/offset_numbers.h"
#include "tools/listeners/kafka/state/state.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

std::int64_t mark_ms_of(const PassInfo& info) {
  return static_cast<std::int64_t>(info.time_ns / kMsNs);
}

std::optional<PassFacts> facts_in(const State& state, const PassInfo& info) {
  const auto [topic, number] = state.place_of(info.group);
  if (topic == nullptr) return std::nullopt;
  PassFacts facts{.partition = *topic->find(number),
                  .compacts = is_compacted(*topic),
                  .rules = compaction_rules(*topic),
                  .transactions = state.transactions().partition(info.group),
                  .final_end = state.transactions().compactable_end(info.group, mark_ms_of(info))};
  // The group's retention counts, because a restore prolongs it. But it follows the topic's late.
  if (!keeps_everything(topic->options)) facts.retention = info.retention;
  return facts;
}

KeyHash random_secret() {
  std::random_device device;
  std::uniform_int_distribution<std::uint64_t> any;
  return {any(device), any(device)};
}

}  // namespace

/// This node's own copy of the state may lack an open transaction. Its aborted write would then
/// erase the committed value.
PassFacts PartitionCompactor::read_facts(const CompactionPass& pass) {
  const Promise<std::optional<PassFacts>> promise;
  Future<std::optional<PassFacts>> read = promise.future();
  controller_.store().visit(/*linearizable=*/true,
                            [promise, info = pass.info()](const State* state) {
                              promise.set(state != nullptr ? facts_in(*state, info) : std::nullopt);
                            });
  while (!read.wait_for(50))
    if (pass.is_cancelled()) throw SnapshotError("the pass is cancelled");
  std::optional<PassFacts> facts = read.get();
  if (!facts) throw std::runtime_error("Kafka's state cannot be read, or lacks the partition");
  return std::move(*facts);
}

PassResult PartitionCompactor::compact(CompactionPass& pass) {
  PassFacts facts = read_facts(pass);
  if (!spares_heads || pass.info().lacks_room) facts.rules.head_bytes = 0;
  const std::size_t table_bytes = pass_bytes_ / 11 * 4;
  pass.cache_entries(pass_bytes_ - table_bytes);  // the cleaner scans the log twice
  ScratchFile scratch(directory_, spent_files);
  const PassSummary made =
      clean(pass, facts, {scratch, random_secret(), wall_clock_ms(), table_bytes});
  ++passes;
  written_bytes += made.size_bytes;
  removed_records += made.removed_records;
  return {static_cast<std::uint64_t>(next_pass_ms(made, facts, mark_ms_of(pass.info()))) * kMsNs,
          BaseNotes{made.offsets.start, made.settled}.stored()};
}

}  // namespace sluice::kafka
