// Brings the commands of a replica into the log: in order, and at most once.
//
// The replica is a producer with epochs and a random id. It keeps each batch until its own log
// shows it as committed, and sends it again to each new leader and after a pause.
//
// Invariants:
// 1. Commands leave only when their epoch is committed, and the epoch is not sent again then. So a
//    leader that has forgotten the producer takes no command a second time.
// 2. If commands are given up, the next ones have a new epoch. So none lands behind a later one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/state/own_stream.h"
#include "engine/state/port.h"
#include "engine/state/to_leader.h"
#include "wire/ring.h"

namespace sluice::state {

class Proposer {
 public:
  Proposer(Context& context, ToLeader& to_leader, group::Group& group, std::uint64_t timeout_ns);

  /// Takes all commands out of `commands`.
  void add(Commands& commands);
  /// Notes what is committed or late in `verdicts`. If `may_send`, sends what is due.
  void pump(bool may_send, std::vector<Verdict>& verdicts);
  void tick();
  /// True if the disk of this node is full, or if the leader has no room on a majority.
  [[nodiscard]] bool lacks_space() const;
  [[nodiscard]] ProducerId id() const { return producer_.id; }

 private:
  struct Batch {
    std::vector<std::byte> bytes{};
    std::uint64_t first = 0, end = 0;  // sequences
    std::uint64_t deadline_ns = 0;
    bool has_left = false;
  };
  enum class EpochState : std::uint8_t { kUnused, kSent, kCommitted };

  /// Makes batches of the commands, with the first sequence, the deadline and `has_left` of `like`.
  void push_batches(const Commands& commands, const Batch& like);
  [[nodiscard]] bool needs_cut(const Batch& batch) const;
  void cut_unsent_batches();
  void note_committed(std::vector<Verdict>& verdicts);
  void give_up_late(std::vector<Verdict>& verdicts);
  void next_epoch();
  void rewind();
  void send_epoch();
  void send_batches();
  void pop();

  Context& context_;
  ToLeader& to_leader_;
  group::Group& group_;
  std::uint64_t timeout_ns_;
  group::Producer producer_;
  EpochState epoch_state_ = EpochState::kUnused;
  std::uint64_t next_sequence_ = 0;
  Ring<Batch> batches_;
  OwnStream stream_;

  // The current attempt.
  Term term_;
  bool epoch_sent_ = false;
  std::size_t sent_ = 0;  // the first batches
  std::size_t sent_bytes_ = 0;
  std::uint64_t progress_ns_ = 0;
  std::uint32_t repeats_ = 0;
};

}  // namespace sluice::state
