// Everything but appends of data: reads, status, trims, questions for a log's end. They change
// nothing, or nothing twice, so that they may be sent again until their time-out. The exception is
// the beginning of an epoch, which is never sent again once a node may have taken it: another owner
// may begin the same one meanwhile (S113).
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "engine/client/batch_rests.h"
#include "engine/client/client.h"
#include "engine/client/client_io.h"
#include "engine/client/intrusive_list.h"
#include "engine/client/request_table.h"
#include "engine/client/router.h"
#include "engine/codec/decompressor.h"
#include "wire/messages_generated.h"

namespace sluice::client {

/// One status() call: a question to each shard of a node.
struct StatusJob {
  std::uint64_t tag = 0;
  std::uint64_t began_ns = 0;
  std::size_t address = 0;  // kAnyAddress: that of `node`, once it is known
  NodeId node;
  bool split = false;            // a question to each shard was made
  std::uint32_t parts_open = 0;  // questions without an answer
  bool answered = false;         // by any shard
  bool dial_timed_out = false;
  enum class Topic : std::uint8_t { kGroups, kFigures, kPlacement } topic{};
  GroupSelection selection;
  std::uint32_t timeout_ms = 0;  // for each page
  NodeStatus status;
};
inline constexpr std::size_t kAnyAddress = ~std::size_t{0};

struct Request {
  enum class Kind : std::uint8_t {
    kRead,
    kStatusPart,
    kTrim,
    kLogEnd,
    kAlive,
    kEpoch,
    kCopies,
    kSnapshot,
    kFollow,
    kTransfer,
    kMembers,
    kAccess
  };

  Link<Request> link;  // waiting, ready or in flight
  Kind kind = Kind::kRead;
  std::uint64_t tag = 0;
  std::uint64_t deadline_ns = 0;
  std::uint64_t retry_at_ns = 0;
  GroupRoute* group = nullptr;    // not of kStatusPart
  ReadOptions read;               // kRead
  Index read_end;                 // kRead: what a linearizable answer without entries said; 0: none
  Index first;                    // kTrim; kCopies: of the last batch
  std::vector<std::byte> copies;  // kCopies
  std::optional<Retention> retention;           // kTrim: instead of `first`
  bool is_local = false;                        // as in RetentionOptions
  SnapshotOptions snapshot;                     // kSnapshot
  std::shared_ptr<const FollowRequest> follow;  // kFollow
  LogEndOptions log_end;                        // kLogEnd
  std::optional<TenureOptions> tenure;          // kLogEnd; kAlive: only the session
  NodeId node;                                  // kAlive
  Sequence writer;                              // kTrim
  EpochOptions epoch;                           // kEpoch
  TransferOptions transfer;                     // kTransfer
  MembersOptions members;                       // kMembers
  std::string message;                 // likewise: the last reason of a refusal that may pass
  std::vector<std::byte> change;       // kAccess, encoded
  StatusJob* job = nullptr;            // kStatusPart
  ShardId shard;                       // kStatusPart
  GroupId from_group;                  // likewise: where the next page begins; 0: at the first
  bool is_redirected = false;          // kRead: the last answer has named a node with a copy
  std::optional<ReadOptions> of_rest;  // kRead: the caller's, if BatchRests has its entries
  Connection* connection = nullptr;
  std::uint64_t id = 0;            // while in flight
  std::uint64_t sent_ns = 0;       // while in flight
  std::uint64_t waits_ns = 0;      // while in flight: so long the node may wait before it answers
  std::uint32_t attempt = 0;       // kRead, kMembers: how many nodes were asked in vain
  std::uint32_t asked = 0;         // how often it was asked again at once
  Errc code = Errc::kUnreachable;  // how it ends if nothing better happens
  bool awaits_floor = false;       // Router::admits() has refused the node that it chose last
  bool may_be_taken = false;       // a node got it and did not refuse it
};

[[nodiscard]] AccessStatus access_status_of(const wire::NodeAccess& from);

class Requests {
 public:
  /// `events` is read for each outcome.
  Requests(ClientIo& io, Router& router, Events* const& events, std::vector<Connection*>& to_pump);

  void read(std::uint64_t tag, const ReadOptions& options);
  /// `address` may be kAnyAddress: that of `node`.
  void status(std::uint64_t tag, NodeId node, std::size_t address, std::uint32_t timeout_ms,
              StatusJob::Topic topic = {}, const GroupSelection& selection = {});
  void trim(std::uint64_t tag, GroupId group, Index first, std::uint32_t timeout_ms);
  void delete_group(std::uint64_t tag, GroupId group, std::uint32_t timeout_ms);
  void set_retention(std::uint64_t tag, const RetentionOptions& options);

  void log_end(std::uint64_t tag, const LogEndOptions& options);
  void change_tenure(std::uint64_t tag, const TenureOptions& options);
  void keep_alive(std::uint64_t session);
  void trim_fenced(std::uint64_t tag, const FencedTrimOptions& options);
  void begin_epoch(std::uint64_t tag, const EpochOptions& options);
  void append_copies(std::uint64_t tag, GroupId group, std::span<const std::byte> batches,
                     std::uint32_t timeout_ms);
  void read_snapshot(std::uint64_t tag, const SnapshotOptions& options);
  void follow(std::uint64_t tag, const FollowRequest& options);
  void transfer(std::uint64_t tag, const TransferOptions& options);
  void members(std::uint64_t tag, const MembersOptions& options);
  void access(std::uint64_t tag, const AccessOptions& options);

  void retry_waiting();
  void fill(Connection& connection, SendBuffer& out);
  /// False: the answer makes no sense. May call the caller's on_read(); what that throws is kept
  /// for deliver(), since the connection is in the middle of its bytes.
  [[nodiscard]] bool on_frame(Connection& connection, const FrameView& frame);
  /// Takes the answers to begin_epoch() out of those to appends.
  void on_append_reply(Connection& connection, const wire::ClientAppendReply& reply);
  void on_lost(Connection& connection);
  void expire(std::uint64_t now_ns, std::vector<Connection*>& suspects);
  void close();

  /// Hands out what ended without a frame. Throws what a handler of the caller throws; the outcomes
  /// behind it wait for the next call (S107).
  void deliver();
  [[nodiscard]] bool nothing_to_deliver() const { return ended_.empty() && !thrown_; }
  [[nodiscard]] std::size_t open() const { return calls_open_; }

 private:
  using List = IntrusiveList<Request, &Request::link>;

  /// An outcome that waits for deliver(). Those of reads that succeed never do.
  struct Ended {
    Request::Kind kind;
    std::uint64_t tag;
    Errc code;
    Index first_index{};                      // kTrim
    std::unique_ptr<StatusJob> job{};         // kStatusPart
    LogEndOutcome log_end{};                  // kLogEnd
    AppendOutcome epoch{};                    // kEpoch
    SnapshotPiece snapshot{};                 // kSnapshot
    NodeId leader{};                          // kTransfer
    MembersOutcome members{};                 // kMembers; its message also kAccess
    AccessOutcome access{};                   // kAccess
    std::shared_ptr<FollowOutcome> follow{};  // kFollow, if a node has answered
  };

  /// A read for the next frame of fill().
  struct GatheredRead {
    const Request* request;
    std::uint32_t wait_ms, confirm_ms;
  };

  Request& begin(Request::Kind kind, std::uint64_t tag, std::uint32_t timeout_ms);
  Request& begin_trim(std::uint64_t tag, GroupId group, Index first, std::uint32_t timeout_ms);
  void dispatch(Request& request);
  [[nodiscard]] Route route(Request& request);
  [[nodiscard]] Route route_status(Request& request);
  void split_status(const Request& first);
  void encode_status(const Request& request, flatbuffers::FlatBufferBuilder& envelope) const;
  void encode(Request& request, SendBuffer& out);
  void gather_read(Request& request);
  void encode_reads(SendBuffer& out);
  void encode_epoch(const Request& request, SendBuffer& out);
  static void encode_tenure(Request& request, SendBuffer& out);
  static void encode_access(const Request& request, SendBuffer& out);
  static void encode_copies(const Request& request, SendBuffer& out);
  void on_copy_result(Request& request, Connection& connection, const wire::AppendResult& result);
  static void encode_snapshot(const Request& request, SendBuffer& out);
  bool on_snapshot_reply(Connection& connection, const FrameView& frame);
  [[nodiscard]] Route route_follow(const Request& request);
  static void encode_follow(Request& request, SendBuffer& out);
  bool on_follow_reply(Connection& connection, const FrameView& frame);
  void deliver_follow(const Ended& call);
  void ask_again(Request& request, std::uint64_t pause_ns);
  void leave_silent(std::uint64_t now_ns);
  [[nodiscard]] bool is_in_vain(const Request& request, std::uint64_t now_ns) const;
  void take_out(Request& request);
  void end(Request& request, Errc code);
  void end_epoch(Request& request, AppendOutcome outcome);
  void end_job(StatusJob& job, Errc code);
  void hand_out(const Ended& call);
  void deliver_status(StatusJob& job, Errc code);

  [[nodiscard]] Request* find(const Connection& connection, std::uint64_t id,
                              Request::Kind kind) const;
  bool on_read_reply(Connection& connection, const FrameView& frame);
  bool on_status_reply(Connection& connection, const FrameView& frame);
  bool on_trim_reply(Connection& connection, const FrameView& frame);
  bool on_log_end_reply(Connection& connection, const FrameView& frame);
  bool on_transfer_reply(Connection& connection, const FrameView& frame);
  bool on_members_reply(Connection& connection, const FrameView& frame);
  bool on_access_reply(Connection& connection, const FrameView& frame);
  void ask_leader_again(Request& request, Connection& connection, Errc code, NodeId leader);
  [[nodiscard]] bool collect_entries(const ReadOptions& read, std::span<const std::byte> batches,
                                     ReadOutcome& outcome);

  ClientIo& io_;
  Router& router_;
  Events* const& events_;
  std::vector<Connection*>& to_pump_;

  RequestTable<Request, 1> ids_;
  std::vector<std::unique_ptr<Request>> all_;
  std::vector<Request*> free_;
  List waiting_;  // for a route
  List ready_;    // for the next send of their connection
  List inflight_;
  std::vector<std::unique_ptr<StatusJob>> jobs_;
  std::vector<Ended> ended_, handed_out_;  // both keep their memory
  std::vector<Request*> due_;              // scratch
  std::vector<GatheredRead> reads_;
  std::vector<flatbuffers::Offset<wire::ClientRead>> read_tables_;  // scratch
  ReadOutcome read_outcome_;                                        // its vector is kept
  codec::Decompressor decompressor_;  // has the data of its compressed batches
  std::exception_ptr thrown_;         // by the caller's on_read(), for deliver()
  BatchRests rests_;
  std::set<NodeId> unanswered_heartbeats_;
  std::size_t calls_open_ = 0;
  std::size_t epochs_open_ = 0;  // and copies: their answers are those of appends
  bool closed_ = false;
};

}  // namespace sluice::client
