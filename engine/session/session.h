// A connection to a cluster, with a thread of its own. Each call returns a Future (future.h).
//
//   auto session = client::Session::open({.client = {.nodes = {"10.0.0.1:7000"}}});
//   auto index = session->append(GroupId(0), "a job").get();
//
// Your code does not run on the thread that does the networking. Callbacks and coroutines run on a
// second thread of the session, one after the other. They may block, also in Future::get(), and
// must not throw. SessionOptions::polled and ::executor move them to a thread of yours.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/error.h"
#include "engine/client/future.h"
#include "engine/session/consumer.h"
#include "engine/session/log_feed.h"
#include "engine/session/log_writer.h"
#include "wire/group_options.h"
#include "wire/standby.h"

#pragma GCC visibility push(default)
namespace sluice::client {

/// What a call does while the session holds `inflight_bytes_max`.
enum class WhenFull : std::uint8_t {
  kRefuse,         // it fails at once, with kOverloaded
  kRefuseAppends,  // an append does; see Session::room(). Other calls do not count, and are taken
  /// An append blocks its caller until there is room. Other calls do not count, and are taken. On
  /// the session's own thread, which an executor may use, it is like kRefuseAppends.
  kWait,
};

struct SessionOptions {
  /// Nodes, credentials and compression. `inflight_bytes_max` bounds all calls without an outcome,
  /// each with its data and 512 bytes. `when_full` says what happens above it.
  Options client{};
  /// The group in which consumers keep offsets and owners. It must serve nothing else, and all
  /// consumers of a name need the same one. Sessions trim it, and never compress it. Not set:
  /// the cluster's default offsets group, which the first consumer creates.
  std::optional<GroupId> offsets_group{};
  /// How long the session tries a request, from 1. An append can wait as long for its turn.
  std::uint32_t timeout_ms = 10'000;
  /// Callbacks and coroutines run in Session::poll(), and in Session::close().
  bool polled = false;
  /// Callbacks and coroutines go to this executor. Not with `polled`.
  std::shared_ptr<Executor> executor{};
  WhenFull when_full = WhenFull::kRefuse;
  /// While 32 or more appends are in flight, a further one may wait so long for others. This saves
  /// the wake-ups of the session's thread if the caller appends one entry at a time. Up to 1 s.
  std::uint32_t linger_us = 0;
};

/// The last entry with data in a log. Of an atomic batch it is the last record.
struct LastEntry {
  Index index{};  // 0: the log has never had data
  /// 0: any. A term tells the entry from another one at its index, as after a restore. It also
  /// saves a round trip, unless this session has appended the entry.
  Term term{};
};

struct EntryOptions {
  /// Appends only if the log ends with this entry. Otherwise the append fails with kConflict.
  std::optional<LastEntry> if_last{};
  /// From 1 to 2^20: the data is an atomic batch of so many records, in an encoding of your choice.
  /// Each record has an index. Readers get the batch whole, as one Entry.
  std::uint32_t records = 0;
  Codec codec{};  // tells the readers of an atomic batch how you have compressed it
};

/// A handle: copies name the same session. The last copy, consumer or writer closes it. Any thread
/// may call its functions. In a child process (fork) every call fails, and the handle can be
/// destroyed.
class Session {
 public:
  /// Resolves the addresses and starts the session. It connects with the first call.
  ///
  /// Errors    kInvalidRequest: an option is wrong, or no address resolves. kIo: a limit of the
  ///           process.
  [[nodiscard]] static Outcome<Session> open(SessionOptions options);

  /// Appends a copy of `data`, and returns its index when it is committed. (0: it was committed so
  /// long before a retry that its index is forgotten.) The entries of a session enter a log in the
  /// order of the calls, each at most once, also if leaders change.
  ///
  /// Errors    Error::unknown says if the entry may be in the log. A failure stops later
  ///           appends to this log (kSequenceGap) until you have seen it: in the future of one of
  ///           these appends, or in that of flush(). Appends that you make after that go on. But a
  ///           thread with a failed append needs the future of one of its own, or its own flush().
  [[nodiscard]] Future<Outcome<Index>> append(GroupId group, std::span<const std::byte> data) const;
  [[nodiscard]] Future<Outcome<Index>> append(GroupId group, std::string_view text) const {
    return append(group, std::as_bytes(std::span(text)));
  }

  /// Appends with a condition, or an atomic batch. The index is that of the first record.
  [[nodiscard]] Future<Outcome<Index>> append(GroupId group, std::span<const std::byte> data,
                                              const EntryOptions& options) const;
  template <class = void>  // so that `{}` still means an empty span
  [[nodiscard]] Future<Outcome<Index>> append(GroupId group, std::string_view text,
                                              const EntryOptions& options) const {
    return append(group, std::as_bytes(std::span(text)), options);
  }

  /// Appends many entries for the cost of one call, and returns their indexes. `data` has them one
  /// after the other. Entries of other sessions may lie between them in the log.
  ///
  /// Errors    The first entry that fails stops the others of this call: see Error::appended.
  [[nodiscard]] Future<Outcome<std::vector<Index>>> append_many(
      GroupId group, std::span<const std::byte> data, std::span<const std::size_t> sizes) const;

  /// Completes after the futures of all earlier appends, also those of writers.
  ///
  /// Errors    The first one among them that you had not seen at the call. All count as seen then,
  ///           but the thread that made a failed append still gets it from its own flush().
  [[nodiscard]] Future<Outcome<void>> flush() const;

  /// Completes when the session is not full.
  [[nodiscard]] Future<Outcome<void>> room() const;

  /// Returns the size of the largest entry or record that this session can append. The lower
  /// `batch_bytes_max` of the nodes and of the session decides. An atomic append counts as a whole,
  /// and LogWriter::append_atomic() adds 4 bytes for each record.
  [[nodiscard]] Future<Outcome<std::size_t>> entry_bytes_max() const;

  /// Returns the last entry with data, for EntryOptions::if_last.
  [[nodiscard]] Future<Outcome<LastEntry>> last(GroupId group) const;

  /// Reads up to `count_max` entries from `from` on (0: the first that is kept). The batch is empty
  /// only if no such entry was acknowledged before the call. Continue at `batch.offset.next`.
  ///
  /// Errors    kTrimmed: `from` is deleted. kConflict: it lies beyond the end of the log.
  [[nodiscard]] Future<Outcome<Batch>> read(GroupId group, Index from,
                                            std::uint32_t count_max = 1000) const;

  /// Returns the index behind all entries that were acknowledged before the call.
  [[nodiscard]] Future<Outcome<Index>> end(GroupId group) const;

  /// Deletes the entries before `first`, and returns the first index that is kept. That can be
  /// lower than `first`, because only whole batches are deleted, and none that a standby needs.
  ///
  /// Errors    kFenced: somebody has acquired the log. Use LogWriter::trim().
  [[nodiscard]] Future<Outcome<Index>> trim(GroupId group, Index first) const;

  /// Opens the one writer of a log (log_writer.h), and fences all earlier ones. From then on the
  /// log demands the fsync policy `always`. A name is looked up as by find_group().
  ///
  /// Errors    With Error::unknown, the earlier writer may be fenced. kConflict: the log has an
  /// owner whose lease has not run out.
  [[nodiscard]] Future<Outcome<LogWriter>> writer(GroupId group) const;
  [[nodiscard]] Future<Outcome<LogWriter>> writer(std::string name) const;

  /// Waits until the log is free, and then opens its writer. The log is free if nobody has acquired
  /// it, or its owner has released it, or has been silent for its lease. Until the release, only
  /// the writer can trim or delete the log, or change its options. close() releases all logs.
  ///
  /// Errors    kConflict: `wait_ms` is over. A call that has found the log taken waits through
  ///           temporary errors. kVersionInactive: it needs `sluice upgrade`.
  [[nodiscard]] Future<Outcome<LogWriter>> acquire(GroupId group, AcquireOptions options) const;
  /// Returns who owns the log.
  [[nodiscard]] Future<Outcome<Tenure>> tenure(GroupId group) const;

  /// Returns the next entries behind a checkpoint (`{}`: from the beginning). Continue with
  /// Entry::checkpoint() of the last one. If there are none, it waits up to `wait_ms`. The batch is
  /// empty only if no such entry was acknowledged before the call. The checkpoint of a writer's
  /// record also works in a copy of the log, where the first call searches for it.
  ///
  /// Errors    kConflict: the log does not have the checkpoint's record, as after a restore.
  ///           kTrimmed: records behind it are deleted, or were left out by a copy or a salvage.
  ///           After a temporary one, call it again.
  [[nodiscard]] Future<Outcome<Batch>> replay(GroupId group, const Checkpoint& after,
                                              std::uint32_t wait_ms = 0) const;
  /// Each call looks the name up, as find_group() does. A loop should use the number, which never
  /// moves to a later log of the same name.
  [[nodiscard]] Future<Outcome<Batch>> replay(std::string name, const Checkpoint& after,
                                              std::uint32_t wait_ms = 0) const;

  /// Follows all logs whose names begin with `prefix`, which is empty or ends with '/'
  /// (log_feed.h). It shows those that the user may read.
  ///
  /// Errors    kVersionInactive: `sluice upgrade` has not activated the feature "group_config".
  [[nodiscard]] Future<Outcome<LogFeed>> follow(std::string prefix,
                                                FollowOptions options = {}) const;
  /// Returns the standbys for which trims wait, by prefix and name.
  [[nodiscard]] Future<Outcome<std::vector<Standby>>> standbys() const;
  /// Trims and retention no longer wait for it. It is no error if there is none.
  [[nodiscard]] Future<Outcome<void>> forget_standby(std::string prefix, std::string name) const;

  /// Makes the only consumer of a log under a name. It fences the previous one, without waiting.
  ///
  /// Errors    They come from the consumer's calls.
  [[nodiscard]] Consumer consumer(GroupId group, ConsumerOptions options) const;

  /// Makes a consumer that shares 1 to Consumer::kLogsMax logs with the others of its name. Each
  /// log has one owner at a time, and the consumers own about as many each.
  [[nodiscard]] Consumer shared_consumer(std::vector<GroupId> groups,
                                         ConsumerOptions options) const;

  /// Returns the committed offsets of a name, in the order of the groups.
  [[nodiscard]] Future<Outcome<std::vector<Offset>>> offsets(std::string name) const;

  /// Returns the names in the offsets group, in order.
  [[nodiscard]] Future<Outcome<std::vector<std::string>>> names() const;

  /// Deletes the offsets of a name. Its consumers end with kFenced.
  [[nodiscard]] Future<Outcome<void>> forget(std::string name) const;

  /// Creates `count` groups with consecutive numbers, and returns the first. It waits up to the
  /// time-out until they have leaders.
  [[nodiscard]] Future<Outcome<GroupId>> create_groups(std::uint32_t count) const;
  /// Places each of them on `replicas` nodes: 3, 5 or 7. With 0 they are on all nodes.
  [[nodiscard]] Future<Outcome<GroupId>> create_placed_groups(std::uint32_t count,
                                                              std::uint32_t replicas) const;

  /// Returns the number of the group with this name, for all calls that take a group. A number is
  /// never used again, so it does not move to a later group of the same name.
  ///
  /// Errors    kUnknownGroup: no group has the name.
  [[nodiscard]] Future<Outcome<GroupId>> find_group(std::string name) const;
  /// The same, but it creates the group if there is none. All callers get the same group. A name
  /// has 1 to 255 letters, digits, '.', '_', '-' or '/', as in "acme/orders/wal". It begins with a
  /// letter, or with a digit if it has a '/'.
  ///
  /// Errors    kForbidden: the user may not create it, or has reached the count of its right.
  [[nodiscard]] Future<Outcome<GroupId>> open_group(std::string name,
                                                    std::uint32_t replicas = 0) const;

  /// Returns the groups whose names begin with `prefix`, by name, as far as the user has a right on
  /// them. To get them in parts, pass a `count_max`, and then the last name as `after`.
  [[nodiscard]] Future<Outcome<std::vector<NamedGroup>>> logs(std::string prefix = {},
                                                              std::string after = {},
                                                              std::uint32_t count_max = 0) const;

  [[nodiscard]] Future<Outcome<GroupOptions>> group_options(GroupId group) const;
  /// Returns the options after the change. In a secure cluster it needs `admin` on the group.
  [[nodiscard]] Future<Outcome<GroupOptions>> set_group_options(
      GroupId group, const GroupOptionsChange& change) const;

  /// Deletes a group permanently, with all its entries. Group 0 cannot be deleted.
  [[nodiscard]] Future<Outcome<void>> delete_group(GroupId group) const;
  /// Returns when the name is free. Errors: kUnknownGroup if no group has it.
  [[nodiscard]] Future<Outcome<void>> delete_group(std::string name) const;

  /// Returns the groups in order, each as its leader sees it, or else as another node does.
  ///
  /// Errors    kUnreachable: also if no node that answers knows the log of a placed group.
  [[nodiscard]] Future<Outcome<std::vector<GroupState>>> groups() const;

  /// Returns the nodes of the cluster, with those that were removed.
  [[nodiscard]] Future<Outcome<std::vector<Member>>> members() const;

  /// Promotes, removes, replaces or moves a node, and waits until all groups have made the change.
  /// The session's time-out applies, not that of `change`.
  ///
  /// Errors    kTimeout: the change may go on. Repeat the call to wait longer.
  [[nodiscard]] Future<Outcome<void>> change_members(MembersOptions change) const;

  /// Removes a node, and waits like change_members(). A voter hands its vote to a learner that is
  /// up. Without one, three voters must remain. kRemove of change_members() does the same.
  ///
  /// voters    Not 0: exactly this many voters remain, which may be fewer than three.
  [[nodiscard]] Future<Outcome<void>> remove_member(NodeId node, std::uint32_t voters = 0) const;

  /// Hands the leadership of a group to `to`, or to the follower with the most entries. Returns the
  /// new leader.
  [[nodiscard]] Future<Outcome<NodeId>> transfer_leader(GroupId group, NodeId to = kNoNode) const;

  /// With SessionOptions::polled: returns a descriptor that is readable while poll() has work.
  /// Otherwise -1. Neither read nor close it.
  [[nodiscard]] int descriptor() const;
  /// With SessionOptions::polled: runs the callbacks that are due, and returns their number. If one
  /// throws, the next call runs the others.
  std::size_t poll() const;

  /// Closes the consumers, and waits for the outcomes of the calls so far and for their callbacks.
  /// Later calls fail with kShuttingDown. A callback may call it.
  ///
  /// Errors    The first error of an append that you have not seen. If the last handle closes the
  ///           session instead, that error goes to stderr, at the latest with the end of its
  ///           future.
  [[nodiscard]] Outcome<void> close() const;

 private:
  friend class Consumer;
  friend class LogFeed;
  friend class session::Binding;
  struct State;
  explicit Session(std::shared_ptr<State> state);
  [[nodiscard]] Consumer join(std::vector<GroupId> groups, ConsumerOptions options,
                              bool alone) const;
  [[nodiscard]] Future<Outcome<LogWriter>> open_writer(std::optional<GroupId> number,
                                                       std::string name) const;
  std::shared_ptr<State> state_;
};

}  // namespace sluice::client

SLUICE_CHECKED_OUTCOME(sluice::client::Session)
#pragma GCC visibility pop
