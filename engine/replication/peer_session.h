// A connection that a peer dialled: its requests come on it, our replies go out on it.
#pragma once

#include <cstddef>
#include <vector>

#include "engine/net/connection.h"
#include "engine/replication/lane.h"
#include "engine/replication/log_start_parts.h"
#include "wire/ids.h"
#include "wire/messages_generated.h"

namespace sluice::replication {

struct PeerSession {
  NodeId peer;
  net::Connection& connection;
  Lane lane{};

  /// Replies that gather while a send is in flight, so that they leave in one frame.
  std::vector<wire::AppendReply> append_replies{};
  std::vector<wire::VoteReply> vote_replies{};

  LogStartParts log_start_parts{};

  bool heard = false;       // a request that waits for room was heard since the last tick
  bool answer_due = false;  // to a frame that got no other reply
  std::uint32_t unanswered_ticks = 0;  // since a frame came; 0: a reply left after it
  std::uint32_t silent_ticks = 0;      // since the last bytes came
  std::uint64_t next_clock_ns = 0;     // when an answer says the time again
  bool arriving = false;               // the next answer says that a frame is still arriving
  std::uint64_t next_arriving_ns = 0;  // when an answer may say that again
  std::uint32_t write_us = 0;          // of this node's disk, for the next answer; 0: no news
  std::uint32_t features_told = 0;     // the number of the last news of shard::Upgrade on it
  std::uint32_t deletions_told = 0;    // group::DeletedGroups::count() at the last news of them
  std::uint64_t reports_told = 0;      // the number of the last news of shard::Reports on it
  std::uint32_t vitals_told = 1;       // the last PeerMessages.vitals on it; at first: it is well
  bool is_witness = false;             // its hello says so
  std::uint64_t incarnation_told = 0;  // the count of the last one that was announced on it

  wire::FlushTimes flushes{};    // of this shard (shard::DiskPace)
  bool has_new_flushes = false;  // for the next answer

  /// A batch came whose acknowledgement follows when it is written. Other answers to appends wait
  /// for that frame, until a tick in a later round at most.
  bool awaits_write = false;
  bool has_new_batch = false;      // in this round
  bool has_older_replies = false;  // to appends, from an earlier round
  ChunkSeq stable_seen{};          // by the last PeerRequests::settle()

  /// On a link with few entries, most ticks come in the round that has just received a batch.
  void tick() {
    heard = false;
    awaits_write &= has_new_batch;
  }
  void set_flushes(std::uint32_t flush_ms, std::uint32_t wait_ms) {
    has_new_flushes |= flush_ms != flushes.flush_ms() || wait_ms != flushes.wait_ms();
    flushes = {flush_ms, wait_ms};
  }
  [[nodiscard]] std::size_t queued_bytes() const {
    return connection.out().queued_bytes() + append_replies.size() * sizeof(wire::AppendReply) +
           vote_replies.size() * sizeof(wire::VoteReply);
  }
};

/// The connections that peers dialled.
class PeerSessions {
 public:
  virtual ~PeerSessions() = default;
  /// That of the peer's shard which has this group. nullptr: there is none.
  [[nodiscard]] virtual PeerSession* session_of(NodeId peer, GroupId group) = 0;
};

}  // namespace sluice::replication
