// What a shard tells the operator of its state: who leads its groups, which nodes it reaches,
// whether its disk and its descriptors hold out.
//
// The shard reports states and events as they come. A few times a second this class compares them
// with what it said last, and makes one line for all groups that changed alike. So a change back
// and forth in between is no line, and what is said last is true. What changes all the time is said
// less and less often: at most once a minute.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/notice.h"
#include "wire/ids.h"

namespace sluice::shard {

class Reporter {
 public:
  struct Options {
    NodeId self;
    ShardId shard{};
    std::uint32_t shards = 1;
    /// A group without a leader, a node that was never reached and a disk that hangs are not told
    /// before this time: elections and slow writes are normal.
    std::uint64_t patience_ns = 1'000'000'000;
    std::function<void(const Notice&)> tell;  // may be empty: then nothing is kept
  };

  explicit Reporter(Options options) : options_(std::move(options)) {}

  /// Events, when they happen.
  void on_link_down(NodeId peer) { ++peers_[peer].losses; }
  /// The peer and this node do not fit together. For people.
  void on_link_refused(NodeId peer, const std::string& why) { peers_[peer].refusal = why; }
  void forget_link_refusals() {
    for (auto& [id, peer] : peers_) peer.refusal.clear();
  }
  /// A connection that this node did not accept: the last reason stands for all.
  void on_refused(const std::string& why) {
    ++refused_;
    refusal_ = why;
  }
  void on_slow_reader() { ++slow_readers_; }
  /// The limit for batches has changed. `smallest`: as group::BatchLimit::smallest().
  void on_batch_limit(std::uint32_t bytes, NodeId smallest);
  /// The leader of `term` was elected without a majority that kept its logs. Told once.
  void on_possible_loss(GroupId group, Term term, bool has_weak_fsync = true);

  [[nodiscard]] std::size_t groups_with_possible_loss() const { return losses_told_.size(); }

  /// True if it is time to report the states, and then to call tell().
  [[nodiscard]] bool due(std::uint64_t now_ns) const {
    return options_.tell != nullptr && now_ns >= next_ns_;
  }
  /// At any time: for a new group, and when its leader or term has changed.
  void see_group(GroupId group, NodeId leader, Term term);
  /// There is nothing to tell of this group any more.
  void skip_group(GroupId group) { untold_.erase(group); }
  void forget_group(GroupId group);
  void see_peer(NodeId peer, bool up, const std::string& address);
  enum class Disk : std::uint8_t { kWell, kHung, kFull };
  void see_disk(Disk disk) { disk_.now = disk; }
  /// kOutrun: the disks of a majority are much faster. kSlow: they are not.
  enum class Speed : std::uint8_t { kWell, kSlow, kOutrun };
  void see_speed(Speed speed);
  /// A file or a connection could not be opened for want of descriptors or memory.
  void see_descriptors(bool missing) { descriptors_.now = missing; }
  /// How far the clock of this node is ahead of the others' (behind them: less than 0). 0: it is
  /// right.
  void see_clock(std::int64_t error_ns) {
    clock_.now = error_ns != 0;
    clock_error_ns_ = error_ns;
  }
  void tell(std::uint64_t now_ns);
  /// For what happens once.
  void tell_now(Notice notice) {
    if (options_.tell) say(std::move(notice));
  }

 private:
  /// When the next line of a kind may come.
  struct Pace {
    std::uint64_t next_ns = 0;
    std::uint64_t pause_ns = 0;
    [[nodiscard]] bool allows(std::uint64_t now_ns) const { return now_ns >= next_ns; }
    void said(std::uint64_t now_ns);
  };
  struct Led {
    NodeId leader, told_leader;
    Term term, told_term;
    std::uint64_t without_ns = 0;  // since when it has no leader; 0: it has one
    bool told_without = false;

    [[nodiscard]] bool is_told() const {
      return leader == kNoNode ? told_without : leader == told_leader && term == told_term;
    }
  };
  struct Peer {
    bool seen = false;  // in this round; else it left the cluster
    bool up = false;
    std::optional<bool> told_up;
    std::uint64_t since_ns = 0;  // of the last line, or of the start
    std::uint32_t losses = 0;    // since the last line
    std::string address;
    std::string refusal, told_refusal;
    std::uint64_t refusal_ns = 0;  // of told_refusal
    Pace pace, refusal_pace;
  };
  template <class T>
  struct Watched {
    T now{};
    T told{};
    std::uint64_t since_ns = 0;  // since when `now` is other than `told`; 0: it is not
    std::uint64_t told_ns = 0;
    Pace pace;
    /// True if `now` is news, and has been so for `patience_ns`.
    [[nodiscard]] bool changed(std::uint64_t now_ns, std::uint64_t patience_ns);
  };

  void tell_leaders(std::uint64_t now_ns);
  void tell_leaderless(std::uint64_t now_ns);
  void tell_peer(NodeId id, Peer& peer, std::uint64_t now_ns);
  void tell_refusal(NodeId id, Peer& peer, std::uint64_t now_ns);
  void tell_disk(std::uint64_t now_ns);
  void tell_descriptors(std::uint64_t now_ns);
  void tell_clock(std::uint64_t now_ns);
  void tell_connections(std::uint64_t now_ns);
  /// Each shard has connections of its own. They share their fate, and one line is enough.
  [[nodiscard]] Notice::Level level_here(Notice::Level level) const {
    return options_.shard == ShardId(0) ? level : Notice::Level::kDebug;
  }
  void say(Notice notice);

  Options options_;
  std::uint64_t next_ns_ = 0;
  std::map<GroupId, Led> groups_;
  std::set<GroupId> untold_;  // of them, those that may need a line
  Pace leaders_pace_, leaderless_pace_;
  std::map<NodeId, Peer> peers_;
  std::map<GroupId, Term> losses_told_;
  Watched<Disk> disk_;
  Speed speed_ = Speed::kWell;
  Watched<bool> descriptors_;
  Watched<bool> clock_;
  std::int64_t clock_error_ns_ = 0;
  std::uint64_t refused_ = 0, slow_readers_ = 0;  // since the last line
  std::string refusal_;
  Pace refused_pace_, slow_readers_pace_;
};

}  // namespace sluice::shard
