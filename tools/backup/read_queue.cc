#include "tools/backup/read_queue.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace sluice::tools::backup {

ReadQueue::Request ReadQueue::next() const {
  return open_.empty() ? waiting_.front() : open_.front().request;
}

void ReadQueue::begin_more() {
  constexpr std::uint64_t kGrowthBytes = 16u << 10;  // of a log, since its size was told
  admin::Cluster& cluster = source_.cluster();
  for (; !waiting_.empty() && open_.size() < open_max_; waiting_.pop_front()) {
    const Request& request = waiting_.front();
    client::ReadOptions options =
        LogAt{source_, request.group}.read_options(request.from, request.count_max);
    const std::uint64_t log_bytes = request.log_bytes + kGrowthBytes;
    options.bytes_max =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(options.bytes_max, log_bytes));
    const std::uint64_t bytes =
        std::min(log_bytes, std::max<std::uint64_t>(options.bytes_max, largest_bytes_));
    if (!open_.empty() && reserved_bytes_ + bytes > source_.ahead_bytes_max()) return;
    reserved_bytes_ += bytes;
    holds_.attach(options);
    // A second attempt follows.
    open_.push_back({request, bytes, cluster.read(options, cluster.timeout_ms() / 2)});
  }
}

Piece ReadQueue::take() {
  holds_.keep();
  begin_more();
  Open read = std::move(open_.front());
  open_.pop_front();
  reserved_bytes_ -= read.reserved_bytes;
  admin::Read answer = source_.run(std::move(read.answer));
  const bool is_late = answer.code == Errc::kTimeout || answer.code == Errc::kUnreachable;
  open_max_ = is_late ? 1 : std::min(open_max_ + 1, kReadsMax);
  largest_bytes_ = std::max<std::uint64_t>(largest_bytes_, answer.batches.size());
  const LogAt log{source_, read.request.group, &holds_};
  std::optional<Piece> piece;
  if (!holds_.may_have_more(log.group, answer)) piece = log.piece_of(std::move(answer));
  if (!piece) return log.read(read.request.from, read.request.count_max);
  source_.throttle(piece->batches.size());
  return std::move(*piece);
}

}  // namespace sluice::tools::backup
