// Entries on their way into one group: what the caller wants to know about each, and the bytes of
// the batch that carries them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "engine/client/buffer_pool.h"
#include "engine/client/client.h"
#include "engine/client/intrusive_list.h"
#include "engine/client/request_table.h"
#include "engine/codec/compressor.h"
#include "engine/codec/decompressor.h"
#include "wire/batch.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::client {

class Lane;

/// One append() of the caller.
struct PendingEntry {
  std::uint64_t tag = 0;
  std::uint64_t deadline_ns = 0;
  std::uint32_t timeout_ms = 0;
  Errc code = Errc::kOk;      // why it was refused last; kOk: it never was
  bool reported : 1 = false;  // the caller has its outcome
  /// True if the entry needs no further transmission or answer. An entry with a producer that timed
  /// out is reported but not resolved: it is sent again in its place, so that there is no gap
  /// before the next entries.
  bool resolved : 1 = false;
  bool answered : 1 = false;      // in the present transmission
  bool ever_unknown : 1 = false;  // sent once without an answer: never "refused" any more
};
// Beside the copy of its bytes, this is what an append() costs.
static_assert(sizeof(PendingEntry) == 24);

class AppendBatch {
 public:
  /// Sent before each entry: its length.
  static constexpr std::uint64_t kEntryLengthBytes = sizeof(std::uint32_t);

  enum class State : std::uint8_t {
    kUnsent,
    kInFlight,  // handed to a connection; `unanswered` entries wait for their result
    kHeld,      // answered, to be sent again once its lane has drained
  };

  Link<AppendBatch> link;  // in its lane
  Lane* lane = nullptr;    // nullptr: free, or dropped while a send still reads its bytes
  State state = State::kUnsent;
  std::vector<PendingEntry> entries;
  std::uint32_t unanswered = 0;       // in the present transmission
  std::uint32_t unreported = 0;       // entries that the caller still waits for
  std::uint32_t unresolved = 0;       // entries that are worth sending
  std::uint64_t deadline_min_ns = 0;  // no unreported entry's deadline is earlier
  std::uint64_t request_id = 0;       // of the present transmission
  std::uint64_t sent_ns = 0;          // likewise
  std::uint64_t left_ns = 0;          // when the last byte of it was given to the socket
  std::uint64_t opened_ns = 0;        // when it got its first entry
  std::uint64_t former_id = 0;   // of one before it that was not waited for to the end; 0: none
  std::uint64_t load_bytes = 0;  // of its entries, each with its length, as they are sent
  std::uint32_t sends = 0;       // that read its bytes at this moment
  std::uint32_t records = 0;     // of an atomic batch, which has one entry here; else 0
  Condition condition{};

  /// Starts a batch in an empty object, with memory for about `size_hint_bytes`.
  void open(BufferPool& buffers, const BatchBuilder::Options& options, std::size_t size_hint_bytes,
            std::size_t size_bytes_max);
  /// Adds an entry. False: the batch is full, or sealed.
  [[nodiscard]] bool append(BufferPool& buffers, std::span<const std::byte> data,
                            const PendingEntry& entry);
  /// Prefetches the memory for another entry of this size. The processor does that itself for a few
  /// batches that grow in turns, but not for a thousand. Precondition: not sealed.
  void expect_entry(std::size_t data_bytes) const;
  /// Makes it an atomic batch, with one entry. Precondition: it is empty, and was opened for so
  /// many bytes.
  void set_atomic(std::span<const std::byte> payload, std::uint32_t record_count, Codec codec,
                  const PendingEntry& entry);
  /// May entries with this condition follow its own?
  [[nodiscard]] bool takes(const Condition& next) const {
    return records == 0 && condition.covers(next);
  }
  /// Ends an entry of this batch: nothing more can be learned or done about it.
  void resolve(PendingEntry& entry) {
    if (entry.resolved) return;
    entry.resolved = true;
    --unresolved;
  }
  /// Finishes the bytes, in the name of `cluster`, and compresses them. No-op if that was done
  /// before.
  void seal(ClusterId cluster, Codec compression, codec::Compressor& compressor);
  /// Gives the memory back and empties the object.
  void reset(BufferPool& buffers);

  [[nodiscard]] bool sealed() const { return !builder_.has_value(); }
  /// As they are sent. Precondition: sealed.
  [[nodiscard]] std::span<const std::byte> bytes() const { return view_.bytes(); }
  /// The size before compression, which counts for all limits.
  [[nodiscard]] std::size_t size_bytes() const {
    return sealed() ? plain_bytes_ : builder_->size_bytes();
  }
  [[nodiscard]] Sequence sequence_of(std::size_t entry) const {
    return options_.first_sequence + entry;
  }
  [[nodiscard]] Sequence next_sequence() const {
    return sequence_of(records == 0 ? entries.size() : records);
  }
  [[nodiscard]] const BatchBuilder::Options& options() const { return options_; }

  /// Calls visit(number, bytes) for each entry, sealed or not.
  template <class F>
  void for_each_entry(F&& visit) const {
    codec::Decompressor decompressor;  // not in place: a send may still read the batch
    const std::byte* at = first_entry(decompressor);
    for (std::size_t i = 0; i < entries.size(); ++i) {
      const std::span<const std::byte> data = entry_at(at);
      visit(i, data);
      at = data.data() + data.size();
    }
  }

 private:
  void note(const PendingEntry& entry, std::size_t data_bytes) {
    deadline_min_ns =
        entries.empty() ? entry.deadline_ns : std::min(deadline_min_ns, entry.deadline_ns);
    entries.push_back(entry);
    load_bytes += data_bytes + kEntryLengthBytes;
    unreported += entry.reported ? 0u : 1u;
    unresolved += entry.resolved ? 0u : 1u;
  }
  [[nodiscard]] const std::byte* first_entry(codec::Decompressor& decompressor) const;
  [[nodiscard]] static std::span<const std::byte> entry_at(const std::byte* at);
  bool grow(BufferPool& buffers, std::size_t entry_bytes);

  BatchBuilder::Options options_;
  Buffer buffer_;
  std::size_t size_bytes_max_ = 0;
  std::optional<BatchBuilder> builder_;  // until sealed
  BatchView view_;                       // once sealed
  std::size_t plain_bytes_ = 0;          // likewise
};

/// Batch objects, recycled with the memory of their bookkeeping, their request ids, and the account
/// of what is in use.
class BatchPool {
 public:
  /// Accounted for an entry besides its bytes: its bookkeeping and its length.
  static constexpr std::uint64_t kEntryCostBytes = sizeof(PendingEntry) + 8;
  /// Accounted for a batch: its object and the smallest buffer, however little is in it.
  static constexpr std::uint64_t kBatchCostBytes = BufferPool::kSmallestBytes + sizeof(AppendBatch);

  /// `inflight_bytes_max` as in Options: no more than this is kept for reuse.
  explicit BatchPool(std::uint64_t inflight_bytes_max)
      : buffers_(std::min(inflight_bytes_max, kFreeBytesMax)) {}

  /// An empty batch that was opened with these (see AppendBatch::open).
  [[nodiscard]] AppendBatch& open(const BatchBuilder::Options& options, std::size_t size_hint_bytes,
                                  std::size_t size_bytes_max);
  /// Adds an entry. False: the batch is full, or sealed.
  [[nodiscard]] bool add(AppendBatch& batch, std::span<const std::byte> data,
                         const PendingEntry& entry) {
    if (!batch.append(buffers_, data, entry)) return false;
    cost_bytes_ += data.size() + kEntryCostBytes;
    return true;
  }
  /// See AppendBatch::set_atomic().
  void set_atomic(AppendBatch& batch, std::span<const std::byte> payload, std::uint32_t records,
                  Codec codec, const PendingEntry& entry) {
    batch.set_atomic(payload, records, codec, entry);
    cost_bytes_ += payload.size() + kEntryCostBytes;
  }

  /// See AppendBatch::seal().
  void seal(AppendBatch& batch, ClusterId cluster, Codec compression) {
    batch.seal(cluster, compression, compressor_);
  }

  /// Gives the batch a request id on a connection. A send reads its bytes until end_send().
  void begin_send(AppendBatch& batch, std::size_t connection) {
    batch.request_id = requests_.add(batch, connection);
    ++batch.sends;
  }
  void end_send(AppendBatch& batch) {
    --batch.sends;
    if (!batch.lane) recycle(batch);
  }
  /// The batch is not waited for any longer. If it has entries without an answer, a late one still
  /// finds it.
  void end_request(AppendBatch& batch);
  /// The batch that an answer is about. nullptr: all its entries have an outcome.
  [[nodiscard]] AppendBatch* find(std::uint64_t request_id, std::size_t connection) const {
    return requests_.find(request_id, connection);
  }

  /// Takes back a batch that has left its lane. Its memory is free once no send reads it.
  void release(AppendBatch& batch);
  /// Returns the memory of the batches in use, as it counts for inflight_bytes_max.
  [[nodiscard]] std::uint64_t cost_bytes() const { return cost_bytes_; }

 private:
  static constexpr std::uint64_t kFreeBytesMax = 64u << 20;

  [[nodiscard]] AppendBatch& acquire();
  void recycle(AppendBatch& batch);

  BufferPool buffers_;
  codec::Compressor compressor_;
  RequestTable<AppendBatch, 0> requests_;
  std::uint64_t cost_bytes_ = 0;
  std::vector<std::unique_ptr<AppendBatch>> all_;
  std::vector<AppendBatch*> free_;
};

}  // namespace sluice::client
