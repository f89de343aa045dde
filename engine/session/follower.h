// The inside of a LogFeed. It turns the rows of all replicas into events, and fetches the records
// with replay() from a replica that has shown them. So it wakes no group unless it is in doubt.
//
// Rows only change the state of a log. Events are made when there is room for them, so the memory
// follows the number of logs, however slow the application is.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "engine/session/done.h"
#include "engine/session/followed_log.h"
#include "engine/session/log_feed.h"
#include "engine/session/replay.h"
#include "engine/session/watch.h"

namespace sluice::session {

class Follower final : private Watch::Listener {
 public:
  using Events = std::vector<client::LogEvent>;

  /// Both references outlive it.
  Follower(Cluster& cluster, ReplayEnds& ends, std::string prefix, client::FollowOptions options);
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  /// Names the standby, and waits until a majority serves the subscription.
  Task<Outcome<void>> open();
  /// Acts on the calls and the answers since the last step. Only after open().
  void step();

  // As in LogFeed.
  void next(std::uint32_t wait_ms, Done<Events> done);
  void confirm(GroupId group, Index next);
  void seek(const std::string& name, const client::Checkpoint& after);

 private:
  /// A name that the application knows.
  struct Name {
    GroupId group{};  // 0: it has a checkpoint, and no replica has shown its log yet
    client::Checkpoint start{};
    std::vector<GroupId> rivals{};  // other logs that replicas have shown under this name
    bool is_lost = false;           // it waits for seek()
    bool is_denied = false;         // with is_lost: the directory has said why
  };
  using Names = std::map<std::string, Name>;

  struct Log {
    Replicas replicas;
    std::optional<Names::iterator> name;
    Reading reading;
    std::uint64_t read_number = 0;  // of its read that is under way
    bool is_deleted = false;
    bool is_due = false;    // in due_
    bool is_later = false;  // in later_
    bool asks_majority = false;
    bool is_refused = false;  // its last read has found no log, or no right
    // For trims:
    Watch::Nodes askers = 0;
    Index wanted{}, confirmed{};
  };

  void on_rows(const Watch::Place& place, std::span<const LogRow> rows) override;
  void on_lost(const Watch::Place& place) override;
  void take_row(Watch::Nodes node, const LogRow& row);
  void set_confirmed(GroupId group, Log& log, Index next);

  void add_due(GroupId group, Log& log);
  void add_due(GroupId group);
  void advance(GroupId group, Log& log);
  [[nodiscard]] bool bind(GroupId group, Log& log);
  void drop(Names::iterator name);
  void tell_owner(Log& log);
  void tell_lost(Names::iterator name, Error error);
  client::LogEvent& add_event(client::LogEvent::Kind kind, Names::const_iterator name);

  void begin_read(GroupId group, Log& log);
  Chore read(GroupId group, Watch::Nodes node, LogRow row, client::Checkpoint after,
             std::uint64_t number);
  void take_batch(GroupId group, Log& log, const LogRow& row, Batch batch);
  void take_failure(GroupId group, Log& log, Error error);
  void put_off(GroupId group, Log& log);
  Chore resume_later();

  Chore check_names();
  [[nodiscard]] bool is_suspect(Names::const_iterator name) const;
  Task<bool> check_name(std::string name);

  Chore time_next(std::uint32_t wait_ms);
  void answer_next();

  Cluster& cluster_;
  ReplayEnds& ends_;
  const std::string prefix_;
  client::FollowOptions options_;

  Names names_;
  std::map<GroupId, Log> logs_;
  std::deque<GroupId> due_;         // for advance()
  std::vector<GroupId> later_;      // no replica could serve their last read
  std::set<std::string> suspects_;  // the directory must say if these names still have their logs
  /// The latest deleted logs. Other replicas still show them for a moment.
  std::set<GroupId> deleted_;
  std::deque<GroupId> deleted_order_;
  Watch::Nodes slow_nodes_ = 0;  // a read has failed there since their last rows

  Events events_;
  std::uint64_t event_bytes_ = 0;
  Done<Events> waiting_next_;
  bool next_is_over_ = false;
  std::optional<std::uint64_t> unserved_since_ms_;

  std::uint64_t read_count_ = 0;
  std::list<Chore> reads_;
  Chore next_timer_, resumer_, checker_;
  std::optional<Watch> watch_;
};

}  // namespace sluice::session
