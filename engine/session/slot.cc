#include "engine/session/slot.h"

#include <algorithm>
#include <utility>

#include "engine/session/outcomes.h"
#include "wire/prefetch.h"

namespace sluice::session {
namespace {

/// What each entry of append_many() counts for, beside its data.
constexpr std::uint64_t kBulkEntryBytes = 96;
constexpr std::uint64_t kSpareBytesMax = 32u << 20;
/// The slots that no append has needed during so many returns are freed.
constexpr std::uint32_t kRoundReturns = 256;
/// The processor itself fetches the rest of a larger entry in time.
constexpr std::size_t kPrefetchBytesMax = 512;

std::uint64_t spare_bytes_of(const Slot& slot) { return kCallBytes + slot.data.capacity(); }

}  // namespace

void Slot::fill(const Request& request, const Caller& caller) {
  if (request.copy != nullptr) {
    data.swap(*request.copy);
  } else {
    // The call counts only for the size of its own data.
    if (data.capacity() > 2 * request.data.size() + kCallBytes) std::string().swap(data);
    data.assign(reinterpret_cast<const char*>(request.data.data()), request.data.size());
  }
  cost_bytes = data.size() + kCallBytes;
  group = request.group;
  // Counting a reference costs as much as the copy, and the slot mostly has the right ones.
  if (call.caller != caller) call.caller = caller;
  if (request.writer == nullptr) {
    writer.reset();
  } else if (writer != *request.writer) {
    writer = *request.writer;
  }
  call.made_at = Failures::now();
  records = request.options != nullptr ? request.options->records : 0;
  codec = request.options != nullptr ? request.options->codec : Codec{};
  if (request.options != nullptr && request.options->if_last)
    if_last = std::make_unique<IfLast>(IfLast{*request.options->if_last});
  if (request.sizes) {
    many = std::make_unique<Many>();
    many->parts.reserve(request.sizes->size());
    for (const std::size_t size : *request.sizes) many->parts.emplace_back(*this, size);
    cost_bytes += request.sizes->size() * kBulkEntryBytes;
  }
  if (request.refusal != nullptr) {
    refusal = std::make_unique<Error>(*request.refusal);
    cost_bytes = 0;
  }
}

void Slot::succeed(const client::Written& written) {
  result.first = written.first;
  result.last = writer ? written.checkpoint : client::Checkpoint{};
  prefetch_state();
  outcomes->add(*this);
}

void Slot::prefetch_data() const {
  prefetch_range(data.data(), data.data() + std::min(data.size(), kPrefetchBytesMax) + 1);
}

void Slot::prefetch_state() const {
  // Only a wait uses the members from `mutex` on.
  const auto fetch = [](const auto* state) {
    if (state != nullptr) prefetch_range(state, &state->mutex);
  };
  if (answer == Answer::kIndex) fetch(std::get<std::shared_ptr<State<Index>>>(states_).get());
  if (answer == Answer::kWritten)
    fetch(std::get<std::shared_ptr<State<client::Written>>>(states_).get());
}

void Slot::fail(Error error) { outcomes->add_failure(*this, std::move(error)); }

bool Slot::is_behind_failure() const { return outcomes->failures_.stops(group, call); }

void Slot::clear() {
  if (data.capacity() > kSlotBytesMax) std::string().swap(data);
  many.reset();
  if_last.reset();
  refusal.reset();
}

std::unique_ptr<Slot> SlotPool::take() {
  if (spare_.empty()) return std::make_unique<Slot>();
  std::unique_ptr<Slot> slot = std::move(spare_.front());
  spare_.pop_front();
  spare_bytes_ -= spare_bytes_of(*slot);
  unused_ = std::min(unused_, spare_.size());
  // The session's thread has used them last, and the end of the lock waits for each write.
  if (spare_.size() > 5) {
    prefetch_object(*spare_[5]);
    spare_[2]->prefetch_data();
    spare_[2]->prefetch_state();
  }
  return slot;
}

void SlotPool::give_back(Slots& slots) {
  for (auto& slot : slots) {
    if (spare_bytes_ >= kSpareBytesMax) break;
    spare_bytes_ += spare_bytes_of(*slot);
    spare_.push_back(std::move(slot));
  }
  if (++returns_ % kRoundReturns != 0) return;
  for (; unused_ > 0; --unused_, spare_.pop_back()) {
    spare_bytes_ -= spare_bytes_of(*spare_.back());
    slots.push_back(std::move(spare_.back()));
  }
  unused_ = spare_.size();
}

}  // namespace sluice::session
