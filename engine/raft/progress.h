// What a leader knows of one follower (Raft §5.3, Figure 2: nextIndex and matchIndex), and what is
// on its way to it.
//
// A follower is probed until it accepts something (one request at a time, because the place where
// the logs part is not known yet), then replicated to: requests leave without waiting for the ones
// before, next_index is raised as they leave (dissertation §10.2.1), and a rejection falls back to
// probing. The link delivers in order or breaks; whatever it lost shows in a rejection of the next
// heartbeat, whose prev_index is always next_index - 1.
//
// Invariants:
// 1. held_index <= match_index; they differ only while regressed
// 2. held_index < next_index
// 3. match_index never falls during a term (S9)
// 4. next_index begins a batch: a log holds a batch whole or not at all, so all positions that
//    nodes exchange are ends of batches
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "engine/raft/patience.h"
#include "wire/ids.h"
#include "wire/ring.h"

namespace sluice::raft {

class Progress {
 public:
  enum class State : std::uint8_t { kProbe, kReplicate };

  /// Window: what may be sent and not yet acknowledged as durable.
  struct Limits {
    std::uint32_t requests_max = 0;
    std::uint64_t bytes_max = 0;
  };

  explicit Progress(Limits limits) : limits_(limits) {}

  // --- what is known -------------------------------------------------------------------------

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool link_up() const { return link_up_; }
  /// Highest position that the follower ever acknowledged as durable in this leader's term.
  [[nodiscard]] Index match_index() const { return match_index_; }
  [[nodiscard]] Index next_index() const { return next_index_; }
  /// What the follower is known to hold now. Below it, it needs no entry any more.
  [[nodiscard]] Index held_index() const { return held_index_; }
  /// What it counts for in a majority: nothing while it is regressed, nor before it has confirmed
  /// on this connection what it acknowledged on earlier ones: it may have lost that with its power.
  [[nodiscard]] Index counted_index() const {
    return regressed_ || unconfirmed_ ? Index{} : match_index_;
  }
  /// It denied holding what it had acknowledged (S57): a wiped disk or an old copy under its name.
  [[nodiscard]] bool regressed() const { return regressed_; }
  [[nodiscard]] std::uint64_t ticks_since_contact() const { return ticks_since_contact_; }
  /// Its disk was full when it answered last.
  [[nodiscard]] bool disk_full() const { return disk_full_; }
  [[nodiscard]] Index commit_sent() const { return commit_sent_; }
  [[nodiscard]] std::size_t inflight_requests() const { return window_.size(); }
  [[nodiscard]] std::uint64_t inflight_bytes() const { return inflight_bytes_; }

  // --- what may be sent ----------------------------------------------------------------------

  [[nodiscard]] bool may_send_entries() const;
  /// How many bytes the next request should have at most. A single batch that is larger passes too
  /// (at least one batch is sent), so a window is exceeded by less than one batch.
  [[nodiscard]] std::uint64_t bytes_room() const;
  /// An empty request is due: a heartbeat, or news of the commit index.
  [[nodiscard]] bool empty_request_due() const {
    return heartbeat_due_ || commit_due_ || (ask_only_ && !probe_outstanding_);
  }
  [[nodiscard]] bool heartbeat_due() const { return heartbeat_due_; }
  /// Its log parts from the leader's before the first entry that the leader still has.
  [[nodiscard]] bool lacks_start() const { return lacks_start_; }

  // --- facts ---------------------------------------------------------------------------------

  void set_bytes_max(std::uint64_t bytes) { limits_.bytes_max = bytes; }
  void shrink_to_fit() { window_.shrink_to_fit(); }
  /// The node became leader with a log that ends at `last_index`.
  void start_term(Index last_index);
  void on_tick() { ++ticks_since_contact_; }
  void mark_heartbeat_due() {
    heartbeat_due_ = true;
    ++heartbeats_since_contact_;
  }
  void mark_commit_due() { commit_due_ = true; }
  /// It cannot answer yet. That excuses its silence for `ticks_max` at most.
  void excuse_silence(std::uint64_t ticks_max) {
    if (patience_.excuses(ticks_since_contact_, ticks_max)) ticks_since_contact_ = 0;
  }
  /// It answered, whatever it said.
  void on_contact(bool disk_full) {
    ticks_since_contact_ = heartbeats_since_contact_ = 0;
    patience_.renew();
    disk_full_ = disk_full;
  }
  /// The leader's log ends at `last_index`.
  void on_link_up(Index last_index);
  void on_link_down();

  /// A request with entries up to `last_sent` left. Precondition: may_send_entries().
  void on_entries_sent(Index last_sent, std::uint64_t size_bytes, Index commit_index);
  void on_empty_sent(Index prev_index, Index commit_index);
  /// It was told that the leader's log begins behind `prev_index`. Asked about anything, it answers
  /// from there: the link delivers in order.
  void on_start_sent(Index prev_index, Index commit_index);

  /// It holds everything up to `match` durably. True when counted_index() rose.
  bool on_accepted(Index match);

  /// Does a rejection of prev_index `rejected` fit what is outstanding, or is it late (S9)?
  [[nodiscard]] bool rejection_fits(Index rejected) const;

  /// It refused; `may_match` is the largest index at which the two logs may still agree, as far as
  /// the hint tells. ask_at: they cannot agree there either, and the follower is asked about this
  /// place without entries, to get the next hint. What is asked about next ends a batch.
  /// Precondition: rejection_fits().
  void on_rejected(Index may_match, std::optional<Index> ask_at = {});
  /// What it said last means that lacks_start().
  void on_start_lacking() { lacks_start_ = true; }

 private:
  friend class StateFold;  // tests/model

  struct Request {
    Index last_index;
    std::uint64_t size_bytes = 0;
  };
  void push(Request request);
  void pop_acknowledged();
  void clear_window();

  Limits limits_;
  State state_ = State::kProbe;
  bool link_up_ = false;
  bool regressed_ = false;
  bool unconfirmed_ = false;
  bool probe_outstanding_ = false;
  bool ask_only_ = false;  // while probing: the logs are known to differ there
  bool lacks_start_ = false;
  bool disk_full_ = false;
  bool heartbeat_due_ = false;
  bool commit_due_ = false;
  Index match_index_;
  Index held_index_;
  Index next_index_{1};
  // The highest end of a batch that it was asked about, in this term and since it regressed.
  Index sent_index_;
  Index commit_sent_;
  std::uint64_t ticks_since_contact_ = 0;
  Patience patience_;
  std::uint64_t heartbeats_since_contact_ = 0;  // that fell due

  Ring<Request> window_;  // in flight
  std::uint64_t inflight_bytes_ = 0;
};

}  // namespace sluice::raft
