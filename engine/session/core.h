// Everything of a session that lives on its thread.
#pragma once

#include <coroutine>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "engine/session/commit_waits.h"
#include "engine/session/data_path.h"
#include "engine/session/fenced_writer.h"
#include "engine/session/follower.h"
#include "engine/session/name_expiry.h"
#include "engine/session/offsets_log.h"
#include "engine/session/replay.h"
#include "engine/session/roster.h"
#include "engine/session/session.h"
#include "engine/session/tenures.h"
#include "engine/session/writer.h"

namespace sluice::session {

class Core {
 public:
  /// A coroutine that frees itself when it ends.
  struct Detached {
    struct promise_type {
      Detached get_return_object() { return {}; }
      std::suspend_never initial_suspend() noexcept { return {}; }
      std::suspend_never final_suspend() noexcept { return {}; }
      void return_void() {}
      void unhandled_exception() { std::terminate(); }
    };
  };

  [[nodiscard]] Outcome<void> open(const client::SessionOptions& options);
  /// Ends the wait in turn(). Any thread.
  void wake() { waker_->wake(); }

  /// Acts on the calls and the events since the last step.
  void step();
  /// Waits for events, and handles them. `wait_us_max` 0: no limit.
  void turn(std::uint32_t wait_us_max = 0);
  /// Ends the consumers, waits for all outcomes, releases the logs, and closes the connections. It
  /// calls `before_wait` before each turn.
  void close(const std::function<void()>& before_wait = [] {});

  /// Gives `done` the result of the task `begin(*this)`. `begin` lives as long as that task, so it
  /// may be a coroutine with captures. close() waits for it.
  template <class T, class Begin>
  Detached run(Begin begin, Done<T> done) {
    ++tasks_;
    Outcome<T> outcome = co_await begin(*this);
    --tasks_;
    done(std::move(outcome));
  }
  [[nodiscard]] Cluster& cluster() { return *cluster_; }
  /// It becomes true when close() begins.
  [[nodiscard]] const bool& is_closing() const { return is_closing_; }

  /// Returns the writer for one more append.
  [[nodiscard]] Writer& writer(GroupId group);
  /// The loop waits for the writer until it is idle. So call this before each append.
  FencedWriter& watch(const std::shared_ptr<FencedWriter>& writer);
  /// Returns the number of calls that append and have no outcome.
  [[nodiscard]] std::size_t appends_open() const;
  /// A session knows the default offsets group once it has used it.
  [[nodiscard]] bool is_offsets_group(GroupId group) const { return offsets_->group() == group; }

  // As in Session.
  void flush(Done<void> done);
  Task<Outcome<std::vector<Offset>>> offsets(std::string name);
  Task<Outcome<std::vector<std::string>>> consumer_names();
  Task<Outcome<void>> forget(std::string name);

  /// Returns for each log that has consumers the first index that one of them has not committed.
  Task<Outcome<std::map<GroupId, Index>>> consumer_floors();

  [[nodiscard]] Roster& members() { return *members_; }
  [[nodiscard]] Tenures& tenures() { return *tenures_; }
  [[nodiscard]] ReplayEnds& replay_ends() { return replay_ends_; }
  [[nodiscard]] CommitWaits& commit_waits() { return *commit_waits_; }

  /// Returns its number.
  std::uint64_t add_follower(std::unique_ptr<Follower> follower) {
    return followers_.emplace(++followers_made_, std::move(follower)).first->first;
  }
  /// nullptr: it is closed.
  [[nodiscard]] Follower* find_follower(std::uint64_t number) {
    const auto found = followers_.find(number);
    return found != followers_.end() ? found->second.get() : nullptr;
  }
  void remove_follower(std::uint64_t number) { followers_.erase(number); }

 private:
  struct Log {
    Log(Cluster& cluster, GroupId group) : writer(cluster, group, Writer::AfterFailure::kStop) {}
    Writer writer;
    bool is_busy = false;
  };
  struct Flush {
    std::vector<std::pair<const Writer*, std::uint64_t>> waits_for;  // with Writer::calls()
    std::vector<std::pair<std::shared_ptr<FencedWriter>, std::uint64_t>> logs;  // with sent()
    Done<void> done;
  };

  void end_flushes();
  [[nodiscard]] bool idle() const;
  void on_event(std::int32_t) {}

  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<io::Waker> waker_;
  std::unordered_map<std::uint32_t, Log> logs_;  // by group
  std::vector<Log*> busy_;
  std::vector<std::shared_ptr<FencedWriter>> busy_logs_;
  std::deque<Flush> flushes_;
  std::optional<OffsetsLog> offsets_;  // these four are set by open()
  std::optional<NameExpiry> expiry_;
  std::optional<Roster> members_;
  std::optional<Tenures> tenures_;
  ReplayEnds replay_ends_;
  std::optional<CommitWaits> commit_waits_;  // set by open()
  std::map<std::uint64_t, std::unique_ptr<Follower>> followers_;
  std::uint64_t followers_made_ = 0;
  bool is_closing_ = false;
  std::uint64_t tasks_ = 0;  // of run()
  io::Completion woken_{io::Completion::bind<&Core::on_event>(this)};
  io::Completion tick_{io::Completion::bind<&Core::on_event>(this)};
  io::Completion wait_ended_{io::Completion::bind<&Core::on_event>(this)};
};

}  // namespace sluice::session
