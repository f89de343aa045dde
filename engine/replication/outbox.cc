#include "engine/replication/outbox.h"

#include <algorithm>
#include <cstdint>

namespace sluice::replication {
namespace {

/// A trim that does not commit may wait for the room that it makes on a full follower. So this
/// follower hears of it before. Both nodes give up committed entries only.
Index log_will_begin(const group::Group& group) {
  Index first = group.start();
  for (const group::PendingTrim& trim : group.pending_trims) {
    if (trim.first != group::kWholeLog) first = std::max(first, trim.first);
  }
  return first;
}

/// True if the follower has been sent the whole log, and lacks at most the commit of data. It acts
/// on the commit of other entries also without readers: a trim, a new group, a changed user.
/// Precondition: Raft::append_due().
bool may_wait(const group::Group& group, NodeId follower) {
  const raft::Raft& raft = group.raft;
  const raft::Progress& progress = *raft.progress(follower);
  if (progress.next_index() <= raft.log().last_index() ||
      progress.state() != raft::Progress::State::kReplicate || progress.lacks_start()) {
    return false;
  }
  if (progress.commit_sent() >= raft.commit_index()) return true;
  const std::size_t batches = group.index.batch_count();
  return batches > 0 && group.index.batch(batches - 1).kind == BatchKind::kData;
}

}  // namespace

void queue_messages(group::Group& group, std::span<const std::unique_ptr<PeerLink>> links,
                    PeerSessions& sessions, bool disk_full, bool has_readers) {
  raft::Outbox& outbox = group.raft.outbox();
  for (const auto& vote : outbox.vote_requests) {
    for (const auto& link : links) {
      if (link->leads_to(vote.to, group.id)) link->queue_vote_request(group.id, vote.request);
    }
  }
  for (const auto& vote : outbox.vote_replies) {
    if (PeerSession* to = sessions.session_of(vote.to, group.id)) {
      to->vote_replies.emplace_back(
          vote.reply.term.value(), group.id.value(), std::uint8_t{vote.reply.granted},
          std::uint8_t{vote.reply.pre_vote}, std::uint8_t{vote.reply.unproven}, std::uint8_t{0});
    }
  }
  for (const auto& append : outbox.append_replies) {
    if (PeerSession* to = sessions.session_of(append.to, group.id)) {
      const auto& reply = append.reply;
      to->append_replies.emplace_back(reply.term.value(), reply.match_index.value(),
                                      reply.rejected_index.value(), reply.hint_index.value(),
                                      reply.hint_term.value(), group.id.value(),
                                      std::uint8_t{reply.rejected}, std::uint8_t{disk_full},
                                      has_readers ? std::uint16_t{0} : kReplyHasNoReaders);
    }
  }
  for (auto& message : outbox.controls) {
    if (message.control.kind == raft::Control::Kind::kLogBegins) {
      message.control.index = log_will_begin(group);
    }
    for (const auto& link : links) {
      if (link->leads_to(message.to, group.id)) link->queue_control(group.id, message.control);
    }
  }
}

void queue_entries(group::Group& group, std::span<const std::unique_ptr<PeerLink>> links) {
  // A group is visited for many reasons (its write is done, a follower answered), few of which
  // leave something to send.
  const auto queue_on = [&group](const auto& some) {
    for (const auto& link : some) {
      if (!link->lane().carries(group.id) || !group.raft.append_due(link->peer())) continue;
      if (may_wait(group, link->peer())) {
        link->want_notice(group);
      } else {
        link->want(group);
      }
    }
  };
  constexpr std::size_t kFewLinks = 8;
  if (links.size() <= kFewLinks || !group.raft.configuration().configuration.is_placed())
    return queue_on(links);
  const raft::Configuration& members = group.raft.configuration().configuration;
  for (const auto* nodes : {&members.voters, &members.outgoing, &members.learners}) {
    for (const NodeId node : *nodes)
      queue_on(std::ranges::equal_range(links, node, {}, &PeerLink::peer));
  }
}

bool is_between_heartbeats(const group::Group& group,
                           std::span<const std::unique_ptr<PeerLink>> links) {
  const raft::Raft& raft = group.raft;
  const bool proposes = raft.noop_due() || raft.configuration_due() != nullptr;
  // A group at rest has no next heartbeat. One that was woken for a postponed read is queued now.
  if (proposes || raft.at_rest() || raft.commit_index() != raft.log().last_index()) return false;
  bool some_are_up = false;
  for (const auto& link : links) {
    const raft::Progress* const progress = raft.progress(link->peer());
    if (progress == nullptr || !progress->link_up()) continue;
    some_are_up = true;
    const bool queued = (group.links_wanted & link->bit()) != 0;
    if (!queued && progress->empty_request_due()) return false;
  }
  return some_are_up;
}

}  // namespace sluice::replication
