#include "engine/replication/peer_requests.h"

#include <algorithm>
#include <utility>

#include "engine/net/frames.h"

namespace sluice::replication {

namespace {
constexpr std::size_t kRepliesPerFrameMax = 8192;
}

using Taken = net::Connection::Taken;

PeerRequests::PeerRequests(io::Io& io, ClusterId cluster, std::uint32_t batch_bytes_max,
                           group::Groups& groups, storage::GroupCommit& commit, Events& events)
    : io_(io),
      cluster_(cluster),
      batch_bytes_max_(batch_bytes_max),
      groups_(groups),
      commit_(commit),
      events_(events) {}

// --- requests --------------------------------------------------------------------------------

Taken PeerRequests::on_requests(PeerSession& from, const FrameView& frame) {
  const auto envelope = envelope_as<wire::PeerMessages>(frame);
  if (!envelope) return Taken::kClose;
  const wire::PeerMessages& messages = **envelope;
  if (messages.vote_replies() != nullptr && messages.vote_replies()->size() > 0) {
    return Taken::kClose;
  }
  // Votes are counted once, also if the entries behind them wait for room.
  bool& begun = from.connection.cursor.begun;
  if (!begun) {
    if (!take_vote_requests(from.peer, messages)) return Taken::kClose;
    if (!take_controls(from.peer, messages)) return Taken::kClose;
    // Once, too: each answer that leaves makes this shard look at what waits again.
    from.answer_due |= messages.append_requests() == nullptr && messages.vote_requests() == nullptr;
  }
  begun = true;
  if (messages.log_start() != nullptr) return take_log_start(from, *messages.log_start());
  const std::uint64_t batches_before = groups_.counters().batches_appended;
  const Taken taken = take_append_requests(from, messages, frame.batches);
  if (groups_.counters().batches_appended != batches_before && !from.has_older_replies) {
    from.awaits_write = from.has_new_batch = true;
  }
  return taken;
}

bool PeerRequests::take_vote_requests(NodeId from, const wire::PeerMessages& messages) {
  if (messages.vote_requests() == nullptr) return true;
  for (const wire::VoteRequest* vote : *messages.vote_requests()) {
    group::Group* group = groups_.visit(GroupId(vote->group()));
    if (group == nullptr) continue;
    // A group at rest does not know how long its leader has been silent.
    const NodeId leader = group->raft.leader();
    if (leader != kNoNode) {
      const PeerSession* const session = events_.session_of(leader, group->id);
      group->raft.on_node_silent(leader, session != nullptr ? session->silent_ticks : 0);
    }
    group->raft.step(from, raft::VoteRequest{Term(vote->term()), Index(vote->last_index()),
                                             Term(vote->last_term()), vote->pre_vote() != 0,
                                             vote->transfer() != 0});
    groups_.mark_dirty(*group);
  }
  return true;
}

bool PeerRequests::take_controls(NodeId from, const wire::PeerMessages& messages) {
  if (messages.controls() == nullptr) return true;
  std::size_t item = 0;
  for (const wire::Control* control : *messages.controls()) {
    groups_.fetch_ahead_of(*messages.controls(), item++);
    group::Group* group = groups_.visit(GroupId(control->group()));
    if (group == nullptr) continue;
    // A kind that this version does not know is left alone.
    if (control->kind() < wire::ControlKind::TimeoutNow ||
        control->kind() > wire::ControlKind::Elect) {
      continue;
    }
    // A node without a listener may not know of the claims.
    if (control->kind() == wire::ControlKind::AskLeadership &&
        groups_.claims().shuns(from, *group)) {
      continue;
    }
    group->raft.step(
        from, raft::Control{static_cast<raft::Control::Kind>(control->kind()),
                            Term(control->term()), control->number(), Index(control->index())});
    groups_.mark_dirty(*group);
    groups_.visit_while_warm();
  }
  return true;
}

Taken PeerRequests::take_log_start(PeerSession& from, const wire::LogStart& message) {
  const GroupId id(message.group());
  const Term term(message.term());
  const segments::TrimPoint point{Index(message.prev_index()), Term(message.prev_term()),
                                  message.prev_checksum()};
  const std::span<const std::uint8_t> producers =
      message.producers() == nullptr
          ? std::span<const std::uint8_t>{}
          : std::span(message.producers()->data(), message.producers()->size());
  if (point.prev_index == Index{}) {
    // The headers of the parts are more than those of one snapshot.
    const std::size_t bytes_max = 2 * group::snapshot_bytes_max(commit_.log().options());
    const bool fits = from.log_start_parts.add(id, term, std::as_bytes(producers), bytes_max);
    return fits ? Taken::kYes : Taken::kClose;
  }
  group::Group* const group = groups_.visit(id);
  if (group == nullptr) {
    from.log_start_parts.clear();  // the leader sends all of them again
    return Taken::kYes;
  }
  auto start = groups_.read_log_start(*group, point, std::as_bytes(producers),
                                      from.log_start_parts.of(id, term));
  if (!start) return Taken::kClose;
  const auto& configuration = start->members.configuration;
  const raft::LogStart request{term, point.prev_index, point.prev_term,
                               configuration ? &*configuration : nullptr};
  // As for a batch: Raft hears of it only when there is room to write it down.
  const auto room = groups_.make_room_for(*start);
  if (room != storage::GroupCommit::Room::kYes) {
    // Without an answer: a rejection would make the leader send the same again at once.
    if (!std::exchange(from.heard, true)) {
      group->raft.hear(from.peer, {request.term, request.prev_index, request.prev_term, Index{}});
      groups_.mark_dirty(*group);
    }
    if (room == storage::GroupCommit::Room::kLater) return Taken::kLater;
    from.log_start_parts.clear();
    return Taken::kYes;
  }
  from.log_start_parts.clear();
  const Index committed = group->raft.commit_index();
  const bool replaced = group->raft.step(from.peer, request);
  groups_.mark_dirty(*group);
  if (!replaced) return Taken::kYes;
  groups_.begin_log(*group, std::move(*start));
  events_.on_truncated(*group, committed.next());
  return Taken::kYes;
}

Taken PeerRequests::take_append_requests(PeerSession& from, const wire::PeerMessages& messages,
                                         std::span<const std::byte> batches) {
  auto& cursor = from.connection.cursor;
  if (messages.append_requests() != nullptr) {
    const auto& requests = *messages.append_requests();
    for (; cursor.item < requests.size(); ++cursor.item) {
      groups_.fetch_ahead_of<group::WithIndex::kYes>(requests, cursor.item);
      const wire::AppendRequest& request = *requests.Get(cursor.item);
      const bool fits = request.batch_bytes() <= batches.size() - cursor.offset;
      if (!fits || request.batch_bytes() % 8 != 0) return Taken::kClose;
      const Taken taken =
          take_append(from, request, batches.subspan(cursor.offset, request.batch_bytes()));
      if (taken != Taken::kYes) return taken;
      cursor.offset += request.batch_bytes();
      cursor.item_offset = 0;
      groups_.visit_while_warm();
    }
  }
  return cursor.offset == batches.size() ? Taken::kYes : Taken::kClose;
}

Taken PeerRequests::take_append(PeerSession& from, const wire::AppendRequest& request,
                                std::span<const std::byte> batches) {
  group::Group* const group = groups_.visit(GroupId(request.group()));
  if (group == nullptr) return Taken::kYes;
  auto& cursor = from.connection.cursor;
  // What is left of the request. With each batch that is taken it begins behind that one.
  raft::AppendRequest rest{Term(request.term()), Index(request.prev_index()),
                           Term(request.prev_term()), Index(request.commit_index())};
  if (cursor.item_offset > 0) {
    rest.prev_index = cursor.prev_index;
    rest.prev_term = cursor.prev_term;
  }
  group->leader_commit = rest.commit_index;
  if (batches.empty()) hear_without_entries(from.peer, *group, rest);

  while (cursor.item_offset < batches.size()) {
    const auto batch =
        BatchView::parse_sealed(batches.subspan(cursor.item_offset), batch_bytes_max_);
    if (!batch || !follows(*group, rest, *batch)) return Taken::kClose;
    const bool from_client = batch->kind() == BatchKind::kData || batch->producer() != kNoProducer;
    using Use = storage::GroupCommit::Use;
    auto room = commit_.make_room(batch->size_bytes(), from_client ? Use::kFollowing : Use::kOwn);
    if (room == storage::GroupCommit::Room::kNoSpace)
      room = groups_.make_room_in_reserve(*group, *batch);
    switch (room) {
      case storage::GroupCommit::Room::kYes:
        break;
      case storage::GroupCommit::Room::kLater:
        return keep_waiting(from, *group, rest);
      case storage::GroupCommit::Room::kNoSpace:
        // The request is dropped, but the leader must not pass for dead because this disk is full.
        // It asks again with its heartbeats, and goes on as soon as there is space (S36).
        group->raft.hear(from.peer, rest);
        groups_.mark_dirty(*group);
        return Taken::kYes;
    }
    if (splits_run(*group, rest, *batch)) return keep_waiting(from, *group, rest);
    if (!links(*group, rest, *batch)) {
      events_.on_log_damaged(
          "group " + std::to_string(group->id.value()) + " contradicts its leader before index " +
          std::to_string(batch->first_index().value()) + ": same term, other content");
      return Taken::kClose;
    }
    // Without this batch, those behind it in the request would not fit either.
    if (!take_batch(from.peer, *group, rest, *batch)) return Taken::kYes;
    cursor.item_offset += batch->size_bytes();
    cursor.prev_index = rest.prev_index = batch->last_index();
    cursor.prev_term = rest.prev_term = batch->term();
  }
  return Taken::kYes;
}

/// The request stays where it is until there is room. The leader must not pass for dead because
/// this disk is slow, so the request is heard without its entries. Once a tick: it is answered, and
/// an answer that was sent is a reason to look at the request again.
Taken PeerRequests::keep_waiting(PeerSession& from, group::Group& group,
                                 const raft::AppendRequest& request) {
  if (!std::exchange(from.heard, true)) hear_without_entries(from.peer, group, request);
  return Taken::kLater;
}

void PeerRequests::hear_without_entries(NodeId from, group::Group& group,
                                        const raft::AppendRequest& request) {
  (void)group.raft.step(from, request, {});
  groups_.mark_dirty(group);
}

/// False if Raft does not accept the batch.
bool PeerRequests::take_batch(NodeId from, group::Group& group, const raft::AppendRequest& request,
                              BatchView batch) {
  std::optional<raft::Configuration> configuration;
  if (batch.kind() == BatchKind::kConfiguration) {
    configuration = group::decode_configuration(*batch.begin()).value();
  }
  const raft::BatchInfo info{batch.term(), batch.first_index(), batch.entry_count(),
                             batch.size_bytes(), configuration ? &*configuration : nullptr};
  const bool knew_leader = group.raft.leader() == from;
  const auto decision = group.raft.step(from, request, std::span(&info, 1));
  if (knew_leader && !decision.truncate_from) {
    groups_.mark_dirty_if_news(group);
  } else {
    groups_.mark_dirty(group);
  }
  if (!decision.accepted) return false;
  if (decision.truncate_from) {
    groups_.truncate(group, *decision.truncate_from);
    events_.on_truncated(group, *decision.truncate_from);
  }
  if (decision.first_new == 0) groups_.append(group, batch);
  return true;
}

namespace {
/// What the cluster says of itself in the log can be read.
bool is_readable(BatchView batch) {
  if (batch.kind() == BatchKind::kConfiguration) {
    return group::decode_configuration(*batch.begin()).has_value();
  }
  return batch.kind() != BatchKind::kCatalogue || catalogue::decode(*batch.begin()).has_value();
}
}  // namespace

/// True if the batch is one of this group, and its index and terms can follow what `request` says
/// stands before it.
bool PeerRequests::follows(const group::Group& group, const raft::AppendRequest& request,
                           BatchView batch) const {
  return batch.cluster() == cluster_ && batch.group() == group.id &&
         batch.first_index() == request.prev_index.next() && batch.term() >= request.prev_term &&
         batch.term() <= request.term && is_readable(batch);
}

/// True if the batch would replace a part of a folded run, which is unfolded then.
bool PeerRequests::splits_run(const group::Group& group, const raft::AppendRequest& request,
                              BatchView batch) {
  if (batch.first_index() > group.index.last_index()) return false;
  // Raft refuses these. They must not wait: a gap may never unfold.
  if (request.term < group.raft.term() ||
      !group.raft.log().has(request.prev_index, request.prev_term)) {
    return false;
  }
  const auto* const entry = group.index.find(batch.first_index());
  if (entry == nullptr || entry->folded == 0 || entry->first_index == batch.first_index() ||
      group.raft.log().has(batch.last_index(), batch.term())) {
    return false;
  }
  commit_.obstacles().want_unfolded(group.id, *entry);
  return true;
}

/// True unless the batch names another checksum for the batch before it than this log has there.
///
/// Two replicas that hold the same term at an index must hold the same bytes up to it (Raft §5.3,
/// Log Matching). If they do not, one of them has lost or changed what it acknowledged, and going
/// on would make that permanent.
bool PeerRequests::links(const group::Group& group, const raft::AppendRequest& request,
                         BatchView batch) {
  const auto& index = group.index;
  const Index prev_index = request.prev_index;
  if (!group.raft.log().has(prev_index, request.prev_term)) return true;  // Raft will reject it
  if (prev_index == index.last_index()) return index.last_checksum() == batch.previous_checksum();
  if (prev_index == index.start().prev_index) {
    return index.start().prev_checksum == batch.previous_checksum();
  }
  const auto* before = index.find(prev_index);
  if (before != nullptr && before->folded != 0 && before->last_index() != prev_index) return true;
  return before == nullptr || (before->last_index() == prev_index &&
                               before->header_checksum == batch.previous_checksum());
}

// --- answers ---------------------------------------------------------------------------------

bool PeerRequests::on_replies(NodeId from, const wire::PeerMessages& messages) {
  if (messages.clock() != 0) events_.on_clock(from, messages.clock());
  return take_vote_replies(from, messages) && take_append_replies(from, messages);
}

bool PeerRequests::take_vote_replies(NodeId from, const wire::PeerMessages& messages) {
  if (messages.vote_replies() == nullptr) return true;
  for (const wire::VoteReply* reply : *messages.vote_replies()) {
    group::Group* group = groups_.visit(GroupId(reply->group()));
    if (group == nullptr) {
      if (groups_.has_left(GroupId(reply->group()))) continue;
      return false;
    }
    group->raft.step(from, raft::VoteReply{Term(reply->term()), reply->granted() != 0,
                                           reply->pre_vote() != 0, reply->unproven() != 0});
    groups_.mark_dirty(*group);
  }
  return true;
}

bool PeerRequests::take_append_replies(NodeId from, const wire::PeerMessages& messages) {
  if (messages.append_replies() == nullptr) return true;
  std::size_t item = 0;
  for (const wire::AppendReply* reply : *messages.append_replies()) {
    groups_.fetch_ahead_of(*messages.append_replies(), item++);
    group::Group* group = groups_.visit(GroupId(reply->group()));
    if (group == nullptr) {
      if (groups_.has_left(GroupId(reply->group()))) continue;
      return false;
    }
    group->raft.step(
        from,
        raft::AppendReply{Term(reply->term()), reply->rejected() != 0, Index(reply->match_index()),
                          Index(reply->rejected_index()), Index(reply->hint_index()),
                          Term(reply->hint_term()), reply->disk_full() != 0});
    if (group->raft.append_due(from)) {
      groups_.mark_dirty(*group);
    } else {
      groups_.mark_dirty_if_news(*group);
    }
    groups_.visit_while_warm();
  }
  return true;
}

void PeerRequests::settle(PeerSession& to) {
  const ChunkSeq stable = commit_.stable_seq();
  if (std::exchange(to.stable_seen, stable) != stable) to.awaits_write = false;
  to.has_new_batch = false;
  flush(to);
  to.has_older_replies = !to.append_replies.empty();
}

void PeerRequests::flush(PeerSession& to) {
  const bool appends_due = !to.append_replies.empty() && !to.awaits_write;
  if (!appends_due && to.vote_replies.empty() && !to.answer_due) return;
  if (to.connection.closing() || !to.connection.can_gather()) return;
  to.answer_due = false;
  to.unanswered_ticks = 0;
  envelope_.Clear();
  const std::size_t vote_count = std::min(to.vote_replies.size(), kRepliesPerFrameMax);
  const std::size_t append_count = std::min(to.append_replies.size(), kRepliesPerFrameMax);
  flatbuffers::Offset<flatbuffers::Vector<const wire::VoteReply*>> votes = 0;
  flatbuffers::Offset<flatbuffers::Vector<const wire::AppendReply*>> appends = 0;
  if (vote_count > 0) {
    votes = envelope_.CreateVectorOfStructs(to.vote_replies.data(), vote_count);
  }
  if (append_count > 0) {
    appends = envelope_.CreateVectorOfStructs(to.append_replies.data(), append_count);
  }
  // With the first answer, which may be a vote: whoever leads has heard the clocks of a majority.
  constexpr std::uint64_t kClockPauseNs = 10'000'000'000;
  std::uint64_t clock = 0;
  if (io_.now_ns() >= to.next_clock_ns) {
    to.next_clock_ns = io_.now_ns() + kClockPauseNs;
    clock = io_.wall_ns();
  }
  wire::PeerMessagesBuilder messages(envelope_);
  messages.add_clock(clock);
  if (std::exchange(to.has_new_flushes, false)) messages.add_flushes(&to.flushes);
  messages.add_write_us(std::exchange(to.write_us, 0));
  messages.add_append_replies(appends);
  messages.add_vote_replies(votes);
  messages.add_arriving(std::exchange(to.arriving, false));
  envelope_.Finish(messages.Finish());
  net::stage_frame(to.connection.out(), FrameKind::kPeerMessages, envelope_, 0);
  to.vote_replies.erase(to.vote_replies.begin(),
                        to.vote_replies.begin() + static_cast<std::ptrdiff_t>(vote_count));
  to.append_replies.erase(to.append_replies.begin(),
                          to.append_replies.begin() + static_cast<std::ptrdiff_t>(append_count));
  to.connection.pump();
}

}  // namespace sluice::replication
