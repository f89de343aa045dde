#include "engine/compaction/entry_stream.h"

#include "engine/replica/entries.h"
#include "engine/shard/common/mailbox.h"
#include "engine/state/offsets_guard.h"
#include "wire/data_count.h"

namespace sluice::compaction {
namespace {

constexpr std::uint64_t kCreditBytes = 4u << 20;
constexpr std::uint64_t kCancelStepNs = 20'000'000;

/// A port owns its waker, and can outlive the worker.
class SharedWaker final : public io::Waker {
 public:
  explicit SharedWaker(std::shared_ptr<io::Waker> waker) : waker_(std::move(waker)) {}
  void wake() override { waker_->wake(); }

 private:
  std::shared_ptr<io::Waker> waker_;
};

}  // namespace

EntryStream::EntryStream(Worker& worker, const Member& member, const Range& range,
                         BatchCache& cache, std::uint64_t patience_ns)
    : worker_(worker),
      member_(member),
      cache_(cache),
      end_(range.end),
      patience_ns_(patience_ns),
      next_(range.from),
      count_(range.first_count) {
  if (cache.end() >= end_) return;
  port_->group = member.port->group;
  port_->from = cache.end();
  port_->last = end_;
  port_->is_slow = true;
  port_->credit_bytes = kCreditBytes;
  port_->waker = std::make_unique<SharedWaker>(worker.waker);
  port_->ring = [mailbox = member.mailbox] { mailbox->ring(); };
  if (!member.mailbox->attach(port_)) throw SnapshotError(kPassIsCancelled);
}

/// The shard notices it in its next round.
EntryStream::~EntryStream() { port_->closed = true; }

std::span<const CountedEntry> EntryStream::next() {
  entries_.clear();
  while (entries_.empty() && next_ < end_) {
    const BatchView batch = next_batch();
    decompressor_.clear();
    const Result<BatchView> plain = decompressor_.plain(batch);
    if (!plain) throw SnapshotError(codec::explain(batch, plain.error()));
    listed_.clear();
    replica::list_entries(*plain, next_, listed_);
    // An atomic batch comes whole, and can begin before `next_`.
    for (const LogEntry& entry : listed_) {
      entries_.push_back({entry, count_ + entry.index.value() - next_.value()});
    }
    if (counts_as_data(batch)) count_ += batch.last_index().next() - next_;
    next_ = batch.last_index().next();
  }
  return entries_;
}

bool EntryStream::begins_with_offsets() {
  for (state::OffsetsGuard guard(/*has_state=*/false); !guard.is_decided() && next_ < end_;) {
    next_ = next_batch().last_index().next();
    if (!guard.admits(std::span(&deliveries_.front(), 1))) return true;
  }
  return false;
}

BatchView EntryStream::next_batch() {
  if (next_ < cache_.end()) return cache_.read(cache_position_);
  if (!deliveries_.empty() && batches_used_ == deliveries_.front()->batches.size()) {
    port_->give_back(deliveries_.front());
    deliveries_.pop_front();
    batches_used_ = 0;
  }
  if (deliveries_.empty()) await_deliveries();
  const BatchView batch = deliveries_.front()->batches[batches_used_++];
  cache_.offer(batch);
  return batch;
}

/// A damaged batch that nobody can repair must not hold up the passes of other groups.
void EntryStream::await_deliveries() {
  const std::uint64_t began_ns = worker_.io.now_ns();
  while (worker_.io.now_ns() - began_ns < patience_ns_) {
    std::unique_lock lock(port_->mutex);
    for (state::Lease& lease : port_->deliveries) deliveries_.push_back(std::move(lease));
    port_->deliveries.clear();
    if (!deliveries_.empty()) return;
    if (port_->end != Errc::kOk || member_.is_cancelled()) throw SnapshotError(kPassIsCancelled);
    port_->owner_sleeps = true;
    lock.unlock();
    worker_.sleeper.sleep(kCancelStepNs);
  }
  throw SnapshotError("entry " + std::to_string(next_.value()) + " cannot be read");
}

}  // namespace sluice::compaction
