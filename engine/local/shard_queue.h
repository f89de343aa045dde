// The connection of a LocalClient to one shard: a queue, and a fixed pool of batches.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "engine/local/local_client.h"
#include "engine/serving/local_port.h"
#include "engine/shard/common/mailbox.h"
#include "wire/batch.h"
#include "wire/ids.h"
#include "wire/messages_generated.h"

namespace sluice {

/// The number that means "no batch".
inline constexpr std::uint32_t kNoBatch = ~std::uint32_t{0};

/// The client's part of a batch. The shard does not see it.
struct GatheredBatch {
  std::span<std::byte> buffer;
  std::span<std::uint64_t> tags;
  std::optional<BatchBuilder> builder;  // until it is handed over
  std::uint32_t count = 0;              // of tags: an atomic batch has one
  std::uint32_t reported = 0;           // tags whose outcome the caller has
  std::uint32_t plain_max = 0;          // largest `count` for append(); 0: the batch has an epoch
  GroupId group;
  ProducerId producer;
  Sequence first;
  std::uint32_t older = kNoBatch;  // next older unanswered batch of this group with a producer

  [[nodiscard]] bool continues(const LocalAppend& where) const {
    return count < plain_max && producer == where.producer &&
           (producer == kNoProducer || first + count == where.sequence);
  }

  // Only for a batch with an epoch.
  ProducerEpoch epoch;
  client::Condition condition;
  wire::AppendCondition condition_on_wire;  // the same, for the shard

  [[nodiscard]] bool continues(const LocalEpochAppend& where) const {
    return count < tags.size() && producer == where.producer && epoch == where.epoch &&
           first + count == where.sequence && condition.covers(where.condition);
  }

  serving::LocalQuestion question;  // which may take the batch's place in the queue

  // Only while `buffer` is from the heap, for a large entry.
  std::unique_ptr<std::uint64_t[]> large;
  std::span<std::byte> pooled;
  std::uint64_t handed_ns = 0;  // when it was handed over, at home in a shard
};

/// The queue to one shard, with a fixed pool of batches.
struct ShardQueue {
  ShardQueue(const LocalOptions& options, serving::LocalPort::Events& port_events)
      : memory(std::make_unique_for_overwrite<std::uint64_t[]>(words(options) * options.batches)),
        tags(std::make_unique_for_overwrite<std::uint64_t[]>(tags_max(options) * options.batches)),
        batches(options.batches),
        gathered(options.batches),
        port(batches, port_events) {
    port.watches = options.watch_groups;
    for (std::uint32_t i = 0; i < options.batches; ++i) {
      gathered[i].buffer =
          std::as_writable_bytes(std::span(memory.get() + i * words(options), words(options)));
      gathered[i].tags = std::span(tags.get() + i * tags_max(options), tags_max(options));
      batches[i].results.reserve(2);
      free.push_back(options.batches - 1 - i);  // the first one is used first, and most
    }
  }
  static std::size_t words(const LocalOptions& options) {
    return options.batch_bytes / sizeof(std::uint64_t);
  }
  /// A batch has room for the tags of so many entries: one for each 16 bytes of it.
  static std::size_t tags_max(const LocalOptions& options) { return options.batch_bytes / 16; }

  /// Gives a free batch a buffer from the heap, until shrink().
  void enlarge(std::uint32_t number, std::size_t size_bytes) {
    GatheredBatch& batch = gathered[number];
    const std::size_t count = (size_bytes + 7) / sizeof(std::uint64_t);
    batch.large = std::make_unique_for_overwrite<std::uint64_t[]>(count);
    batch.pooled = batch.buffer;
    batch.buffer = std::as_writable_bytes(std::span(batch.large.get(), count));
    large_bytes += batch.buffer.size();
  }
  void shrink(std::uint32_t number) {
    GatheredBatch& batch = gathered[number];
    if (!batch.large) return;
    large_bytes -= batch.buffer.size();
    batch.buffer = batch.pooled;
    batch.large.reset();
  }

  std::unique_ptr<std::uint64_t[]> memory;  // of the buffers, aligned as batches must be
  std::unique_ptr<std::uint64_t[]> tags;
  std::vector<serving::LocalBatch> batches;
  std::vector<GatheredBatch> gathered;  // by the same numbers
  std::vector<std::uint32_t> free;      // numbers; the last one that was used goes first
  serving::LocalPort port;
  std::shared_ptr<shard::Mailbox> mailbox;  // nullptr: the shard had ended
  bool ring_due = false;                    // batches were handed over since it was rung
  std::size_t large_bytes = 0;              // of the buffers from the heap
  std::vector<GroupView> views;             // taken from the port; the last one is reported next
};

}  // namespace sluice
