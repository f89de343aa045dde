// The clients in this process that a shard serves: takes their batches and returns the results.
// What may be acknowledged, and when, AppendRequests decides for them as for all clients.
#pragma once

#include <cstdint>
#include <vector>

#include "engine/io/io.h"
#include "engine/serving/append.h"
#include "engine/serving/local_port.h"
#include "engine/serving/local_reader.h"
#include "engine/serving/log_end.h"

namespace sluice::serving {

class LocalClients {
 public:
  /// What the clients read and watch.
  struct Logs {
    group::Groups& groups;
    storage::GroupCommit& commit;
    RequestEvents& events;
  };

  LocalClients(io::Io& io, AppendRequests& appends, LogEndRequests& log_ends, const Logs& logs)
      : io_(io),
        appends_(appends),
        log_ends_(log_ends),
        groups_(logs.groups),
        events_(logs.events),
        reader_(io, logs.groups, logs.commit, logs.events),
        watch_(logs.groups) {}

  void attach(LocalPort& port);
  /// Answers all of the port's batches and gives the port up. Entries that are in a log uncommitted
  /// are unknown; batches that were not taken are refused. No-op if the port is not attached.
  void close(LocalPort& port);
  void close_all();
  /// Precondition: no port is attached. Run the Io until gone().
  void stop() { io_.cancel(timer_); }
  [[nodiscard]] bool gone() const { return !timer_.pending() && reader_.gone(); }

  /// Appends the batches that clients submitted, until there is no room; of each client a portion
  /// at most. has_work() is true if some are left.
  void take_batches();
  /// There may be room again: take_batches() tries the ports that found none. Reads that wait for
  /// the disk go on.
  void resume();
  /// Calls on_turn() of the clients whose batches returned, or whose time came. True if there were
  /// any: they may have submitted more.
  bool turn();
  /// The outcome of a batch, or of a part of it.
  void answer(const ClientRef& client, const wire::AppendResult& result);
  /// The answer to a question.
  void answer(const ClientRef& client, std::uint64_t request_id, const LogEnd& end);
  /// The answer to a read of a base.
  void answer(const ClientRef& client, std::uint64_t request_id, LocalReadOutcome&& outcome);

  /// The group may have changed.
  void on_progress(group::Group& group) {
    if (watchers_ > 0) watch_.look_at(group);
  }
  void on_report(GroupId id) {
    if (watchers_ > 0) watch_.look_at(id);
  }
  /// See Groups::mark_leaving().
  void let_groups_go();
  void tick() {
    if (watchers_ > 0) watch_.look_around(io_.now_ns());
  }

  [[nodiscard]] bool has_ports() const { return !ports_.empty(); }
  /// There is something for take_batches() or turn().
  [[nodiscard]] bool has_work() const;

 private:
  struct WaitingRead {
    LocalPort* port = nullptr;
    LocalBatch* batch = nullptr;
    LocalReader::Read read{};
  };

  void take_batches(LocalPort& port);
  void begin_read(LocalPort& port, LocalBatch& batch);
  /// True if the read is answered.
  [[nodiscard]] bool try_read(WaitingRead& read);
  void read_from_disk();
  void tell_views();
  /// nullptr: closed. All of its batches were answered then.
  [[nodiscard]] LocalPort* find(const ClientRef& client) const;
  [[nodiscard]] static LocalBatch* next(LocalPort& port);
  static void begin(LocalBatch& batch);
  void give_back(LocalPort& port, LocalBatch& batch);
  static void answer_rest(LocalBatch& batch, Errc code);
  void end(LocalPort& port);

  void arm();
  void on_timer(std::int32_t result);

  io::Io& io_;
  AppendRequests& appends_;
  LogEndRequests& log_ends_;
  group::Groups& groups_;
  RequestEvents& events_;
  LocalReader reader_;
  std::vector<WaitingRead> reads_;            // the oldest first
  std::vector<LocalReader::Read*> to_start_;  // within read_from_disk()
  GroupWatch watch_;
  std::size_t watchers_ = 0;  // of the ports
  io::Completion timer_{io::Completion::bind<&LocalClients::on_timer>(this)};
  std::uint64_t timer_ns_ = 0;  // when it fires
  std::vector<LocalPort*> ports_;
  std::uint64_t next_generation_ = 1;
  std::size_t take_from_ = 0;  // the port whose turn is first
};

}  // namespace sluice::serving
