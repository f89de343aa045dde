#include "engine/state/feed.h"

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

namespace sluice::state {
namespace {
constexpr std::size_t kWindowBytes = 1u << 20;
constexpr std::size_t kTailBytesMax = 256u << 10;  // of one delivery
}  // namespace

bool Feed::pump() {
  if (next_ < group_.first_index()) return false;
  while (next_ <= group_.raft.commit_index() && has_credit()) {
    const auto position = group_.index.position_of(next_);
    if (!position || !is_ready(*position)) break;
    if (deliver_from_tail(*position) || deliver_from_disk(*position)) continue;
    read_ahead();
    break;
  }
  return true;
}

/// The second look finds credit that returned before the owner could see the flag.
bool Feed::has_credit() {
  const auto has = [this] { return delivered_bytes_ - port_.returned_bytes < port_.credit_bytes; };
  if (has()) return true;
  port_.starved = true;
  return has();
}

bool Feed::is_ready(std::size_t position) const {
  return position < group_.index.batch_count() &&
         group_.index.batch(position).last_index() <=
             std::min(group_.raft.commit_index(), port_.last);
}

bool Feed::uses_tail(const segments::Location& location) const {
  if (port_.is_slow && location.seq <= context_.commit.log().written_seq()) return false;
  return !context_.commit.tail().find(location).empty();
}

bool Feed::deliver_from_tail(std::size_t position) {
  storage::Tail& tail = context_.commit.tail();
  const segments::Location& first = group_.index.batch(position).location;
  if (!uses_tail(first)) return false;
  auto delivery = deliveries_.take();
  delivery->chunk = first.seq;
  delivery->ring = tail.lend(first.seq);
  const std::byte* end = nullptr;
  for (; is_ready(position) && delivery->memory_bytes < kTailBytesMax; ++position) {
    const segments::Location& location = group_.index.batch(position).location;
    const auto bytes = tail.find(location);
    if (bytes.empty() || !tail.loan_covers(first.seq, location.seq)) break;
    delivery->batches.push_back(BatchView::trusted(bytes));
    // A batch that lies apart holds the rest of its pages, too.
    constexpr std::ptrdiff_t kPage = io::AlignedBuffer::kAlignment;
    const auto gap = end != nullptr && bytes.data() >= end ? bytes.data() - end : kPage;
    delivery->memory_bytes += bytes.size() + static_cast<std::size_t>(std::min(gap, kPage));
    end = bytes.data() + bytes.size();
  }
  add(std::move(delivery));
  return true;
}

/// False: no read has ended. A read can be of no use, because batches can move.
bool Feed::deliver_from_disk(std::size_t position) {
  if (reads_used_ == reads_begun_ || windows_[reads_used_ % kWindows]->reading()) return false;
  storage::ReadWindow& window = *windows_[reads_used_++ % kWindows];
  io::AlignedBuffer spare = deliveries_.take_buffer();
  auto delivery = deliveries_.take();
  for (; is_ready(position); ++position) {
    const auto bytes =
        context_.commit.obstacles().verified(window, group_.id, group_.index.batch(position));
    if (bytes.empty()) break;
    delivery->batches.push_back(BatchView::trusted(bytes));
  }
  if (delivery->batches.empty()) {
    planned_ = group::kWholeLog;  // the later reads end first
    return true;
  }
  delivery->buffer = window.exchange_buffer(std::move(spare));
  delivery->memory_bytes = delivery->buffer.size_bytes();
  add(std::move(delivery));
  read_ahead();
  return true;
}

void Feed::read_ahead() {
  planned_ = reads_used_ == reads_begun_ ? next_ : std::max(planned_, next_);
  while (reads_begun_ - reads_used_ < kWindows && !paused_ && !context_.stopping) {
    const auto first = group_.index.position_of(planned_);
    if (!first || !is_ready(*first)) return;
    const segments::Location& location = group_.index.batch(*first).location;
    if (uses_tail(location)) return;
    if (!context_.commit.obstacles().is_clear(group_.id, group_.index.batch(*first))) return;
    auto& window = windows_[reads_begun_++ % kWindows];
    if (!window) {
      storage::ReadWindow::Events& events = *this;
      window = std::make_unique<storage::ReadWindow>(context_.io, context_.commit.files(),
                                                     kWindowBytes, events);
    }
    window->plan(location, context_.commit.log().written_seq());
    std::size_t end = *first + 1;
    while (is_ready(end) && window->add(group_.index.batch(end).location)) ++end;
    planned_ = group_.index.batch(end - 1).last_index().next();
    window->start(port_.is_slow ? DiskWork::kCompact : DiskWork::kRead);
  }
}

void Feed::on_read(storage::ReadWindow&, int error) {
  if (error == 0 || error == ENOENT) return;
  paused_ = true;
  if (storage::is_passing(error)) return;
  context_.events.on_log_damaged("reading a segment failed with error " + std::to_string(error));
}

void Feed::add(std::shared_ptr<Delivery> delivery) {
  next_ = delivery->end().prev_index.next();
  delivered_bytes_ += delivery->memory_bytes;
  made_.emplace_back(std::move(delivery));
}

void Feed::hand_over() {
  for (Lease& lease : made_) port_.deliveries.push_back(std::move(lease));
  made_.clear();
}

bool Feed::gone() const {
  return std::ranges::none_of(windows_,
                              [](const auto& window) { return window && window->reading(); });
}

}  // namespace sluice::state
