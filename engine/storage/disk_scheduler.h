// Decides when work other than commits may use a disk. It does no IO, and reads no clock.
//
// Commits never ask. All other work is a Flow of one class (DiskWork), and obeys two rules:
//
// 1. The queue. While the disk has commits, all flows together keep about kQueueBytes in flight, so
//    a commit finds little before it. Each stream may always have one operation in flight.
// 2. The pace. Work that nobody waits for, or that loads another node, also has a rate
//    (bytes_per_s()). The rate is its floor too: a flow that is kPatienceNs behind it does not wait
//    for room in the queue. Readers have no pace, and get the room that the others leave. Their
//    floor is one operation of a stream in kFloorNs.
//
// Each stream has its own scheduler. The schedulers of one disk share a DiskBoard, on which they
// count the active flows, so that each flow takes its part of the disk's budget. No scheduler waits
// for another one, or wakes it.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "wire/disk_figures.h"
#include "wire/ids.h"

namespace sluice::storage {

/// What the streams on one disk know of each other. Any thread may use it.
struct alignas(64) DiskBoard {
  using Count = std::atomic<std::uint32_t>;

  std::atomic<std::uint64_t> commit_ns{0}, read_ns{0};  // of the latest ones; 0: there was none
  std::atomic<std::uint64_t> reclaimable_bytes{0};  // the sum of GroupCommit::reclaimable_bytes()
  Count streams{0};
  Count busy_streams{0};                             // with operations in the queue
  std::array<Count, kDiskWorkNames.size()> flows{};  // the active ones with a pace, by class
  std::array<Count, 64> followers{};                 // of these, kCatchUp by node id modulo 64
};

class DiskScheduler {
 public:
  static constexpr std::uint64_t kNever = ~std::uint64_t{0};
  static constexpr std::size_t kQueueBytes = 512u << 10;
  /// Smaller pieces cost more in operations than they save in waiting.
  static constexpr std::size_t kPieceBytesMin = 128u << 10;
  static constexpr std::uint64_t kPatienceNs = 5'000'000, kFloorNs = 10'000'000;
  /// After this time without a commit, the disk rests, and paces are lifted or raised.
  static constexpr std::uint64_t kRestNs = 30'000'000;
  /// The queue stays short for longer, so that a sparse producer does not meet a long one.
  static constexpr std::uint64_t kShortQueueNs = 2'000'000'000;
  /// A flow keeps its part of a budget for this time after it last asked.
  static constexpr std::uint64_t kActiveNs = 100'000'000;

  /// The operations of one user of the disk. The scheduler outlives it.
  class Flow {
   public:
    /// `on_turn` is called when may_begin() would be true, after it was false. `follower` is for
    /// kCatchUp, whose budget is per follower.
    Flow(DiskScheduler& scheduler, DiskWork work, std::function<void()> on_turn,
         NodeId follower = kNoNode);
    Flow(const Flow&) = delete;
    Flow& operator=(const Flow&) = delete;
    ~Flow();

    [[nodiscard]] bool may_begin(std::uint64_t now_ns);
    /// True between a refusal and `on_turn`.
    [[nodiscard]] bool waits() const { return waits_; }
    /// Takes bytes from the pace. They may exceed the credit: the next operation then waits longer.
    void charge(std::uint64_t size_bytes) { credit_bytes_ -= static_cast<double>(size_bytes); }
    /// Forgives what charge() has taken beyond this.
    void limit_debt(std::uint64_t size_bytes) {
      credit_bytes_ = std::max(credit_bytes_, -static_cast<double>(size_bytes));
    }
    /// Adds to the credit that the pace gives. It can call `on_turn`.
    void grant(std::uint64_t size_bytes, std::uint64_t now_ns);
    /// The least rate with which this flow meets a deadline of its own.
    void set_need(double bytes_per_s) { need_per_s_ = bytes_per_s; }
    /// Its present pace. It is infinite if there is none.
    [[nodiscard]] double bytes_per_s(std::uint64_t now_ns) const;

   private:
    friend class DiskScheduler;

    void refill(std::uint64_t now_ns);
    /// These two answer for the time of the last refill().
    [[nodiscard]] bool is_due() const;
    [[nodiscard]] std::uint64_t due_ns() const;
    [[nodiscard]] DiskBoard::Count& sharers() const;
    void set_active(bool is_active);

    DiskScheduler& scheduler_;
    DiskWork work_;
    std::function<void()> on_turn_;
    NodeId follower_;
    double credit_bytes_ = 0, need_per_s_ = 0;
    double per_s_ = 0;  // at the last refill()
    std::uint64_t refilled_ns_ = 0, asked_ns_ = 0;
    std::uint64_t waits_since_ns_ = 0;
    bool waits_ = false, is_active_ = false;
  };

  struct Counters {
    std::uint64_t bytes = 0, wait_ns = 0;
  };

  /// `board` outlives this. If it is null, the stream has the disk to itself.
  DiskScheduler(DiskBoard* board, std::uint64_t catch_up_bytes_per_s);
  DiskScheduler(const DiskScheduler&) = delete;
  DiskScheduler& operator=(const DiskScheduler&) = delete;
  ~DiskScheduler();

  [[nodiscard]] static bool has_pace(DiskWork work) {
    return work != DiskWork::kRead && work != DiskWork::kCompact;
  }

  // --- facts -------------------------------------------------------------------------------------

  void set_catch_up_bytes_per_s(std::uint64_t rate) { catch_up_per_s_ = static_cast<double>(rate); }
  /// The write of a commit begins. With 0 bytes: one is still under way.
  void on_commit(std::uint64_t size_bytes, std::uint64_t now_ns);
  /// A reader waits for the disk, so the scrubber does not take it for idle.
  void note_reader(std::uint64_t now_ns);
  /// While this is true, work that frees space or refills the reserve goes first, and faster.
  void set_short_of_space(bool is_short) { is_short_ = is_short; }
  /// Sets the stream's part of DiskBoard::reclaimable_bytes.
  void set_reclaimable(std::uint64_t bytes);
  /// An operation enters the queue. Each one needs its on_end(), also when the stream stops.
  void on_begin(DiskWork work, std::size_t size_bytes);
  /// It can call the `on_turn` of any flow.
  void on_end(std::size_t size_bytes, std::uint64_t now_ns);
  /// For the metrics: work that does not go through on_begin().
  void count(DiskWork work, std::uint64_t size_bytes, std::uint64_t wait_ns = 0);

  // --- time --------------------------------------------------------------------------------------

  /// Once per tick. It can call the `on_turn` of any flow.
  void tick(std::uint64_t now_ns);
  /// When wake() has to be called next, unless an operation ends before.
  [[nodiscard]] std::uint64_t due_ns() const { return waiting_.empty() ? kNever : earliest_ns(); }
  /// Calls `on_turn` of the flows that may go on.
  void wake(std::uint64_t now_ns);

  // --- answers -----------------------------------------------------------------------------------

  /// The size into which a reader cuts its next read. It is a multiple of kPieceBytesMin.
  [[nodiscard]] std::size_t piece_bytes(std::uint64_t now_ns) const;
  [[nodiscard]] bool rests(std::uint64_t now_ns) const { return !has_commits(now_ns, kRestNs); }
  /// Of this stream, lately.
  [[nodiscard]] double commit_bytes_per_s() const { return commit_per_s_; }
  /// The number of streams on the disk.
  [[nodiscard]] std::uint32_t streams() const { return board_.streams; }
  [[nodiscard]] const Counters& counters(DiskWork work) const {
    return counters_[static_cast<std::size_t>(work)];
  }

 private:
  [[nodiscard]] bool has_commits(std::uint64_t now_ns, std::uint64_t within_ns) const;
  [[nodiscard]] std::size_t queue_bytes_max(std::uint64_t now_ns) const;
  [[nodiscard]] bool has_room(std::uint64_t now_ns) const;
  [[nodiscard]] int rank(const Flow& flow) const;
  [[nodiscard]] std::uint64_t earliest_ns() const;
  void end_wait(Flow& flow, std::uint64_t now_ns);

  DiskBoard own_board_;
  DiskBoard& board_;
  double catch_up_per_s_;
  std::vector<Flow*> active_, waiting_;  // the latter in the order of their refusals
  const Flow* woken_ = nullptr;          // during its `on_turn`
  std::size_t queued_bytes_ = 0;
  std::uint64_t reclaimable_bytes_ = 0;
  bool is_short_ = false, wakes_ = false;
  std::uint64_t read_ns_ = 0;     // of the last reader since the last tick; 0: there was none
  std::uint64_t unpaced_ns_ = 0;  // when the last flow without a pace had its turn

  std::uint64_t commit_ns_ = 0;                                    // as last written to the board
  std::uint64_t sampled_ns_ = 0, commit_bytes_ = 0, commits_ = 0;  // since the last sample
  double commit_per_s_ = 0;
  std::size_t commit_bytes_mean_ = 0;
  std::array<Counters, kDiskWorkNames.size()> counters_{};
};

}  // namespace sluice::storage
