// Everything of a session that lives on its thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/session/admin.h"
#include "engine/session/calls.h"
#include "engine/session/fenced_writer.h"
#include "engine/session/member.h"
#include "engine/session/name_calls.h"
#include "engine/session/name_expiry.h"
#include "engine/session/offsets_log.h"
#include "engine/session/replay.h"
#include "engine/session/session.h"
#include "engine/session/writer.h"

namespace sluice::session {

class Core {
 public:
  [[nodiscard]] Outcome<void> open(const client::SessionOptions& options);
  /// Ends the wait in turn(). Any thread.
  void wake() { waker_->wake(); }

  /// Acts on the calls and the events since the last step.
  void step();
  /// Waits for events, and handles them. `wait_us_max` 0: no limit.
  void turn(std::uint32_t wait_us_max = 0);
  /// Ends the consumers, waits for all outcomes, and closes the connections.
  void close();

  /// Returns the writer for one more append.
  [[nodiscard]] Writer& writer(GroupId group);
  /// The loop waits for the writer until it is idle. So call watch() before each later request.
  [[nodiscard]] std::shared_ptr<FencedWriter> make_log_writer(GroupId group);
  FencedWriter& watch(const std::shared_ptr<FencedWriter>& writer);
  /// Returns the number of calls that append and have no outcome.
  [[nodiscard]] std::size_t appends_open() const;
  [[nodiscard]] Admin& admin() { return admin_; }
  [[nodiscard]] NameCalls& names() { return names_; }
  /// A session knows the default offsets group once it has used it.
  [[nodiscard]] bool is_offsets_group(GroupId group) const { return offsets_->group() == group; }

  // As in Session.
  void flush(Done<void> done);
  void last(GroupId group, Done<client::LastEntry> done);
  void read(GroupId group, Index from, std::uint32_t count_max, Done<Batch> done);
  void replay(const Replay::Request& request, Done<Batch> done);
  void end(GroupId group, Done<Index> done);
  void trim(GroupId group, Index first, Done<Index> done);
  void offsets(std::string name, Done<std::vector<Offset>> done);
  void consumer_names(Done<std::vector<std::string>> done);
  void forget(std::string name, Done<void> done);

  /// Gives for each log that has consumers the first index that one of them has not committed.
  void consumer_floors(Done<std::map<GroupId, Index>> done);

  void add_member(std::uint64_t number, std::vector<GroupId> groups,
                  client::ConsumerOptions options, bool alone, std::shared_ptr<LossCount> losses);
  /// Returns nullptr after remove_member().
  [[nodiscard]] Member* member(std::uint64_t number);
  void remove_member(std::uint64_t number);

 private:
  struct Flush {
    std::vector<std::pair<const Writer*, std::uint64_t>> waits_for;  // with Writer::calls()
    std::vector<std::pair<std::shared_ptr<FencedWriter>, std::uint64_t>> logs;  // with sent()
    Done<void> done;
  };

  void end_flushes();
  void confirm_no_offsets(Done<std::map<GroupId, Index>> done);
  void read_on(GroupId group, std::unique_ptr<client::Cursor> cursor, Done<Batch> done);
  [[nodiscard]] bool idle() const;
  void on_event(std::int32_t) {}

  Calls calls_;
  std::unique_ptr<io::Waker> waker_;
  std::map<GroupId, Writer> writers_;
  std::set<Writer*> busy_;
  std::set<std::shared_ptr<FencedWriter>> busy_logs_;
  std::deque<Flush> flushes_;
  Admin admin_{calls_};
  NameCalls names_{calls_, admin_};
  std::optional<OffsetsLog> offsets_;  // these two are set by open()
  std::optional<NameExpiry> expiry_;
  std::map<std::uint64_t, Member> members_;
  bool has_members_ = false;  // that have not ended
  bool is_closing_ = false;
  std::uint64_t requests_ = 0;  // open calls of read(), replay(), end() and trim()
  io::Completion woken_{io::Completion::bind<&Core::on_event>(this)};
  io::Completion tick_{io::Completion::bind<&Core::on_event>(this)};
  io::Completion wait_ended_{io::Completion::bind<&Core::on_event>(this)};
};

}  // namespace sluice::session
