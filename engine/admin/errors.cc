#include "engine/admin/errors.h"

#include <utility>

namespace sluice::admin {

std::string explain(Errc code) {
  switch (code) {
    case Errc::kTooLarge:
      return "the entry does not fit in the largest batch: make it smaller, or raise "
             "--batch-bytes-max here and on the nodes";
    case Errc::kUnknownGroup:
      return "the cluster does not have this group: groups are numbered from 0, and "
             "'sluice group create' makes more";
    case Errc::kNoSpace:
      return "the disk of the leader or of a majority is full, or lacks the room for the log's "
             "next snapshot or compaction: trim logs, or free some space "
             "there, then try again";
    case Errc::kOverloaded:
      return "too many requests are unanswered, the archive does not answer, or fewer replicas are "
             "up than the topic's min.insync.replicas: try again later";
    case Errc::kUnreachable:
      return "the node or the leader cannot be reached: check the addresses, and that a majority "
             "of the nodes runs";
    case Errc::kSequenceGap:
      return "this is not the producer's next sequence";
    case Errc::kSequenceTooOld:
      return "the group has forgotten this sequence or its producer: the entry may be in the log. "
             "Begin a new producer at sequence 1, or with an epoch";
    case Errc::kWrongCluster:
      return "the node belongs to another cluster";
    case Errc::kInvalidRequest:
      return "the request is not valid";
    case Errc::kShuttingDown:
      return "the node is stopping";
    case Errc::kFenced:
      return "a newer epoch of this producer began: another writer has replaced this one";
    case Errc::kUnknownProducer:
      return "this epoch did not begin, or the group has forgotten it: begin a new epoch";
    case Errc::kPartlyKnown:
      return "a part of this atomic batch is already in the log";
    case Errc::kConflict:
      return "the log has another end than the condition of the append names";
    case Errc::kTooManyFences:
      return "the group has as many fences as --producers-max allows: begin an epoch without a "
             "fence for some producers, or raise the option";
    case Errc::kVersionInactive:
      return "the cluster has not activated this yet: upgrade all nodes, and run 'sluice upgrade'";
    case Errc::kForbidden:
      return "the login failed, or the user does not have this right: check --tls-dir and --user, "
             "or ask an admin for 'sluice user grant'";
    case Errc::kNotLeader:
      return "the node does not lead this group";
    case Errc::kTimeout:
      return "no answer came in time: the entry may be in the log";
    case Errc::kConnectionLost:
      return "the connection broke before the answer: the entry may be in the log";
    case Errc::kLeadershipLost:
      return "the leader changed before the entry was committed: the entry may be in the log";
    case Errc::kTrimmed:
      return "this entry has been trimmed: the log begins later";
    case Errc::kDamaged:
      return "the entry is damaged on the node's disk or in the archive: try again, or read from "
             "another node; 'sluice health' says if it can be repaired";
    case Errc::kBadContent:
      return "the batch of this entry cannot be decompressed";
    default:
      return "failed: " + std::string(code_name(code));
  }
}

std::string explain_too_large(std::size_t entry_bytes, std::size_t entry_bytes_max) {
  // A connection learns the limit only when it begins.
  const std::string limit =
      entry_bytes > entry_bytes_max
          ? "the limit is " + std::to_string(entry_bytes_max)
          : "the nodes have lowered their limit from " + std::to_string(entry_bytes_max);
  return "the entry does not fit in the largest batch: it has " + std::to_string(entry_bytes) +
         " bytes, but " + limit +
         ". Make it smaller, or raise --batch-bytes-max here and on the nodes";
}

std::unexpected<Error> refusal(Errc code, std::string message) {
  return std::unexpected(Error{code, std::move(message)});
}

std::string name_of(GroupId group) { return "group " + std::to_string(group.value()); }

}  // namespace sluice::admin
