#include "engine/storage/disk_scheduler.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "wire/check.h"

namespace sluice::storage {
namespace {

constexpr double kMiBPerS = 1 << 20, kNsPerS = 1e9;
constexpr double kNoPace = std::numeric_limits<double>::infinity();
/// A flow that was late makes up for this time at most.
constexpr double kBurstS = 0.02;
constexpr double kPatienceS = DiskScheduler::kPatienceNs / kNsPerS;
/// The board is written so seldom that commits on many cores do not fight for its cache line.
constexpr std::uint64_t kBoardPauseNs = 2'000'000;
/// The rate of commits is a mean over about this time.
constexpr double kCommitMemoryNs = 50e6;
/// An operation takes a disk as long as so many further bytes would.
constexpr std::size_t kOperationBytes = 16u << 10;
constexpr std::uint64_t kReaderRestNs = 500'000'000;

}  // namespace

// --- the pace ----------------------------------------------------------------------------------

double DiskScheduler::Flow::bytes_per_s(std::uint64_t now_ns) const {
  if (!has_pace(work_)) return kNoPace;
  const DiskBoard& board = scheduler_.board_;
  const bool rests = scheduler_.rests(now_ns), is_short = scheduler_.is_short_;
  const double commits = scheduler_.commit_per_s_, catch_up = scheduler_.catch_up_per_s_;
  const double part = 1.0 / (sharers() + (is_active_ ? 0 : 1));
  switch (work_) {
    case DiskWork::kCatchUp:
      // A follower must gain on the commits, and the clients pay for it. Under full load, one that
      // was away for 5 s has caught up after 30 s at 1.5 times, and at 1.25 not after 44 s.
      return rests ? kNoPace : std::max(part * catch_up, 1.5 * commits);
    case DiskWork::kMove: {
      // A follower that is behind leaves its group with too few replicas. A move can wait.
      const bool yields = board.flows[static_cast<std::size_t>(DiskWork::kCatchUp)] > 0;
      return rests ? kNoPace : part * std::max(catch_up / (yields ? 4 : 1), 0.375 * commits);
    }
    case DiskWork::kSnapshot:
      return part * catch_up;  // also at rest: it loads the disk of the other node
    case DiskWork::kZeroFill:
      // Beside the grants of the writes. A stream does no other work on files meanwhile.
      return (rests || is_short ? 100 : std::min(8.0, part * 64)) * kMiBPerS;
    case DiskWork::kClean:
      return (is_short ? 256 : rests ? 32 : part * 32) * kMiBPerS + commits;
    case DiskWork::kUnlink:
      return rests || is_short ? kNoPace : part * 32 * kMiBPerS + need_per_s_;
    default: {
      const std::uint64_t read_ns = board.read_ns;
      const bool is_idle = rests && (read_ns == 0 || now_ns >= read_ns + kReaderRestNs);
      return std::max(is_idle ? part * 32 * kMiBPerS : 0, need_per_s_);
    }
  }
}

void DiskScheduler::Flow::refill(std::uint64_t now_ns) {
  const auto passed_ns = static_cast<double>(refilled_ns_ == 0 ? 0 : now_ns - refilled_ns_);
  refilled_ns_ = now_ns;
  per_s_ = bytes_per_s(now_ns);
  if (per_s_ == kNoPace) {
    credit_bytes_ = 0;
  } else if (credit_bytes_ < per_s_ * kBurstS) {
    credit_bytes_ = std::min(credit_bytes_ + per_s_ * passed_ns / kNsPerS, per_s_ * kBurstS);
  }
}

bool DiskScheduler::Flow::is_due() const {
  if (per_s_ == 0 || credit_bytes_ < 0) return false;
  if (scheduler_.has_room(refilled_ns_)) return true;
  if (per_s_ == kNoPace) return refilled_ns_ >= due_ns();
  return credit_bytes_ >= per_s_ * kPatienceS;
}

std::uint64_t DiskScheduler::Flow::due_ns() const {
  if (per_s_ == 0) return kNever;
  if (per_s_ == kNoPace) return scheduler_.unpaced_ns_ + kFloorNs;
  const double wait_s = (credit_bytes_ < 0 ? 0 : kPatienceS) - credit_bytes_ / per_s_;
  // The rate may change meanwhile, so a long wait needs no exact end.
  return refilled_ns_ + static_cast<std::uint64_t>(std::clamp(wait_s, 0.0, 1.0) * kNsPerS) + 1'000;
}

void DiskScheduler::Flow::grant(std::uint64_t size_bytes, std::uint64_t now_ns) {
  // Credit that nobody has used would let a later burst pass without any pause.
  constexpr double kGrantedBytesMax = 1 << 20;
  const auto bytes = static_cast<double>(size_bytes);
  credit_bytes_ = std::min(credit_bytes_ + bytes, std::max(kGrantedBytesMax, 4 * bytes));
  if (waits_ && credit_bytes_ >= 0) scheduler_.wake(now_ns);
}

DiskBoard::Count& DiskScheduler::Flow::sharers() const {
  DiskBoard& board = scheduler_.board_;
  return work_ == DiskWork::kCatchUp ? board.followers[follower_.value() % board.followers.size()]
                                     : board.flows[static_cast<std::size_t>(work_)];
}

void DiskScheduler::Flow::set_active(bool is_active) {
  if (std::exchange(is_active_, is_active) == is_active) return;
  const auto change = [is_active](DiskBoard::Count& count) { is_active ? ++count : --count; };
  change(scheduler_.board_.flows[static_cast<std::size_t>(work_)]);
  if (work_ == DiskWork::kCatchUp) change(sharers());
  if (is_active) return scheduler_.active_.push_back(this);
  std::erase(scheduler_.active_, this);
}

// --- a flow ------------------------------------------------------------------------------------

DiskScheduler::Flow::Flow(DiskScheduler& scheduler, DiskWork work, std::function<void()> on_turn,
                          NodeId follower)
    : scheduler_(scheduler), work_(work), on_turn_(std::move(on_turn)), follower_(follower) {}

DiskScheduler::Flow::~Flow() {
  set_active(false);
  if (waits_) std::erase(scheduler_.waiting_, this);
}

bool DiskScheduler::Flow::may_begin(std::uint64_t now_ns) {
  asked_ns_ = now_ns;
  if (has_pace(work_)) {
    set_active(true);
  } else {
    scheduler_.read_ns_ = now_ns;
  }
  refill(now_ns);
  if (is_due()) {
    if (per_s_ == kNoPace) scheduler_.unpaced_ns_ = now_ns;
    scheduler_.end_wait(*this, now_ns);
    return true;
  }
  if (std::exchange(waits_, true)) return false;
  waits_since_ns_ = now_ns;
  // A reader finishes its plan before the next one begins, so that their results come one by one.
  auto& waiting = scheduler_.waiting_;
  waiting.insert(scheduler_.woken_ == this && !has_pace(work_) ? waiting.begin() : waiting.end(),
                 this);
  return false;
}

// --- the queue ---------------------------------------------------------------------------------

DiskScheduler::DiskScheduler(DiskBoard* board, std::uint64_t catch_up_bytes_per_s)
    : board_(board != nullptr ? *board : own_board_),
      catch_up_per_s_(static_cast<double>(catch_up_bytes_per_s)) {
  ++board_.streams;
}

DiskScheduler::~DiskScheduler() {
  SLUICE_CHECK(active_.empty() && waiting_.empty());
  if (queued_bytes_ > 0) --board_.busy_streams;
  --board_.streams;
  set_reclaimable(0);
}

void DiskScheduler::set_reclaimable(std::uint64_t bytes) {
  board_.reclaimable_bytes += bytes - std::exchange(reclaimable_bytes_, bytes);  // it may wrap
}

bool DiskScheduler::has_commits(std::uint64_t now_ns, std::uint64_t within_ns) const {
  const std::uint64_t commit_ns = board_.commit_ns.load(std::memory_order_relaxed);
  return commit_ns != 0 && now_ns < commit_ns + within_ns;
}

/// A read of the size of a commit delays it no more than another commit would. That is also the
/// floor of readers on a disk that commits keep busy.
std::size_t DiskScheduler::queue_bytes_max(std::uint64_t now_ns) const {
  if (!has_commits(now_ns, kShortQueueNs)) return std::numeric_limits<std::size_t>::max();
  const std::size_t part = kQueueBytes / (board_.busy_streams + (queued_bytes_ > 0 ? 0 : 1));
  return std::max({part, kPieceBytesMin, commit_bytes_mean_});
}

bool DiskScheduler::has_room(std::uint64_t now_ns) const {
  return queued_bytes_ < queue_bytes_max(now_ns);
}

std::size_t DiskScheduler::piece_bytes(std::uint64_t now_ns) const {
  const std::size_t limit = queue_bytes_max(now_ns);
  const std::size_t room = limit - std::min(limit, queued_bytes_);
  return std::max(room - room % kPieceBytesMin, kPieceBytesMin);
}

/// The lowest goes first.
int DiskScheduler::rank(const Flow& flow) const {
  const bool frees = flow.work_ == DiskWork::kClean || flow.work_ == DiskWork::kUnlink ||
                     flow.work_ == DiskWork::kCompact;
  return is_short_ && frees ? 0 : has_pace(flow.work_) ? 1 : 2;
}

void DiskScheduler::wake(std::uint64_t now_ns) {
  if (std::exchange(wakes_, true)) return;
  for (;;) {
    Flow* next = nullptr;
    for (Flow* const flow : waiting_) {
      flow->refill(now_ns);
      if (flow->is_due() && (next == nullptr || rank(*flow) < rank(*next))) next = flow;
    }
    if (next == nullptr) break;
    end_wait(*next, now_ns);
    woken_ = next;
    next->on_turn_();
    woken_ = nullptr;
  }
  wakes_ = false;
}

std::uint64_t DiskScheduler::earliest_ns() const {
  std::uint64_t earliest_ns = kNever;
  for (const Flow* const flow : waiting_) earliest_ns = std::min(earliest_ns, flow->due_ns());
  return earliest_ns;
}

void DiskScheduler::end_wait(Flow& flow, std::uint64_t now_ns) {
  if (!std::exchange(flow.waits_, false)) return;
  std::erase(waiting_, &flow);
  count(flow.work_, 0, now_ns - flow.waits_since_ns_);
}

// --- facts -------------------------------------------------------------------------------------

void DiskScheduler::on_commit(std::uint64_t size_bytes, std::uint64_t now_ns) {
  commit_bytes_ += size_bytes;
  commits_ += size_bytes > 0 ? 1 : 0;
  if (commit_ns_ != 0 && now_ns < commit_ns_ + kBoardPauseNs) return;
  commit_ns_ = now_ns;
  board_.commit_ns.store(now_ns, std::memory_order_relaxed);
}

void DiskScheduler::note_reader(std::uint64_t now_ns) {
  board_.read_ns.store(now_ns, std::memory_order_relaxed);
}

void DiskScheduler::on_begin(DiskWork work, std::size_t size_bytes) {
  count(work, size_bytes);
  if (queued_bytes_ == 0) ++board_.busy_streams;
  queued_bytes_ += size_bytes + kOperationBytes;
}

void DiskScheduler::on_end(std::size_t size_bytes, std::uint64_t now_ns) {
  SLUICE_CHECK(queued_bytes_ >= size_bytes + kOperationBytes);
  queued_bytes_ -= size_bytes + kOperationBytes;
  if (queued_bytes_ == 0) --board_.busy_streams;
  if (!waiting_.empty()) wake(now_ns);
}

void DiskScheduler::count(DiskWork work, std::uint64_t size_bytes, std::uint64_t wait_ns) {
  Counters& counters = counters_[static_cast<std::size_t>(work)];
  counters.bytes += size_bytes;
  counters.wait_ns += wait_ns;
}

void DiskScheduler::tick(std::uint64_t now_ns) {
  if (const auto passed_ns = static_cast<double>(now_ns - sampled_ns_); passed_ns > 0) {
    const double rate = static_cast<double>(commit_bytes_) * kNsPerS / passed_ns;
    commit_per_s_ += (rate - commit_per_s_) * std::min(passed_ns / kCommitMemoryNs, 1.0);
    if (commits_ > 0 || rests(now_ns)) commit_bytes_mean_ = commit_bytes_ / std::max(commits_, 1ul);
    sampled_ns_ = now_ns;
    commit_bytes_ = commits_ = 0;
  }
  if (read_ns_ != 0) note_reader(std::exchange(read_ns_, 0));
  for (std::size_t i = active_.size(); i > 0; --i) {
    Flow& flow = *active_[i - 1];
    if (!flow.waits_ && now_ns >= flow.asked_ns_ + kActiveNs) flow.set_active(false);
  }
  if (!waiting_.empty()) wake(now_ns);
}

}  // namespace sluice::storage
