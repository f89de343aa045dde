#include "engine/replication/peer_link.h"

#include <algorithm>
#include <utility>

#include "engine/group/groups.h"
#include "engine/net/frames.h"

namespace sluice::replication {
namespace {

constexpr std::size_t kRequestsPerFrameMax = 8192;
constexpr std::size_t kControlsPerFrameMax = 8192;
constexpr std::size_t kQueuedBytesMax = 1u << 20;
/// Further frames join a send while they fit into this size. A small limit for batches makes the
/// frames small, and one frame in each round of the loop would leave most entries waiting.
constexpr std::size_t kSendBytes = 1u << 20;
/// So many groups in the queue have left the nearest cache since their visit.
constexpr std::size_t kColdWantedMin = 64;
constexpr std::size_t kProbesMax = 64;
/// Followers wait behind a large frame only for a leader that they have heard on this connection
/// (engine/raft/backlog.cc). So the first frame has heartbeats in the place of large batches.
constexpr std::size_t kFirstFrameBytesMax = 16u << 10;
/// An answer that takes longer is not timed: the batch was lost with its frame and sent again.
constexpr std::uint64_t kProbeNsMax = 10'000'000'000;

void move_behind(Ring<group::Group*>& from, Ring<group::Group*>& to) {
  for (; !from.empty(); from.pop_front()) to.push_back(from.front());
}

/// Rare beats are for large clusters. There all links beat in one tick, because each round of a
/// shard visits all of them. No beat comes later for that.
std::uint64_t next_beat_ns(std::uint64_t sent_ns, std::uint64_t beat_ns) {
  constexpr std::uint64_t kRareBeatNs = 250'000'000;
  if (beat_ns < kRareBeatNs) return sent_ns + beat_ns;
  return std::max(sent_ns - sent_ns % beat_ns + beat_ns, sent_ns + beat_ns / 2);
}

}  // namespace

using Taken = net::Connection::Taken;

PeerLink::PeerLink(io::Io& io, Options options, storage::GroupCommit& commit,
                   PeerDirectories& directories, Events& events)
    : io_(io),
      options_(std::move(options)),
      commit_(commit),
      events_(events),
      reader_(io, {.peer = options_.peer, .batch_bytes_max = options_.batch_bytes_max}, commit,
              *this),
      dialer_(io,
              {.peer = options_.peer,
               .lane = options_.lane,
               .addresses = options_.addresses,
               .self = options_.self,
               .batch_bytes_max = options_.batch_bytes_max,
               .founding = options_.founding,
               .limit = options_.limit},
              directories, *this) {
  probes_.reserve(kProbesMax);
}

// --- the connection --------------------------------------------------------------------------

void PeerLink::tick() {
  if (stopping_) return;
  heartbeats_may_be_due_ = true;
  pace_.tick(io_.now_ns());
  if (io_.now_ns() - requeued_ns_ >= options_.requeue_ns) requeue_blocked();
  if (connection_ && connection_->gone()) connection_.reset();
  if (!connection_) return dialer_.tick();
  // A frame that has not left yet is unanswered, whatever the peer has said meanwhile.
  if (unanswered_since_ns_ == 0 && up() && !connection_->can_gather())
    unanswered_since_ns_ = io_.now_ns();
  const bool silent =
      unanswered_since_ns_ != 0 && io_.now_ns() - unanswered_since_ns_ > options_.silence_ns_max;
  if (silent) connection_->close();
  // Groups at rest send no heartbeats (engine/raft/rest.cc).
  beat_due_ = io_.now_ns() >= next_beat_ns(sent_ns_, options_.beat_ns);
}

void PeerLink::on_dialled(std::unique_ptr<net::Connection> connection) {
  connection_ = std::move(connection);
  connection_->hand_to(*this);
  refusal_.clear();
  is_new_ = true;
  events_.on_link_up(options_.peer, options_.lane);
}

void PeerLink::on_refused(const std::string& why) {
  refusal_ = why;
  events_.on_link_refused(options_.peer, why);
}

void PeerLink::on_closing(net::Connection&) {
  unanswered_since_ns_ = 0;
  probes_.clear();
  vote_requests_.clear();
  controls_.clear();
  queued_frames_.clear();
  if (group::Group* group = std::exchange(passed_over_, nullptr)) {
    group->links_wanted &= ~options_.bit;
  }
  dialer_.back_off();
  events_.on_link_down(options_.peer, options_.lane);
}

void PeerLink::stop() {
  stopping_ = true;
  dialer_.stop();
  reader_.stop();
  if (connection_) connection_->close();
}

bool PeerLink::gone() const {
  return dialer_.gone() && reader_.gone() && (!connection_ || connection_->gone());
}

// --- answers ---------------------------------------------------------------------------------

Taken PeerLink::on_frame(net::Connection&, const FrameView& frame) {
  unanswered_since_ns_ = 0;
  if (frame.kind != FrameKind::kPeerMessages || !frame.batches.empty()) return Taken::kClose;
  const auto messages = envelope_as<wire::PeerMessages>(frame);
  if (!messages || !events_.on_replies(options_.peer, options_.lane, **messages))
    return Taken::kClose;
  if (const auto* const replies = (*messages)->append_replies(); replies && replies->size() > 0) {
    pace_.on_replies((replies->Get(replies->size() - 1)->flags() & kReplyHasNoReaders) == 0);
  }
  note_acknowledged();
  return Taken::kYes;
}

void PeerLink::note_acknowledged() {
  while (!probes_.empty()) {
    const Probe& probe = probes_.front();
    const std::uint64_t passed_ns = io_.now_ns() - probe.queued_ns;
    const raft::Progress* progress = probe.group->raft.progress(options_.peer);
    const bool leads = probe.group->raft.role() == raft::Role::kLeader && progress != nullptr;
    const bool acknowledged = leads && progress->match_index() >= probe.last_index;
    if (leads && !acknowledged && passed_ns < kProbeNsMax) return;
    if (acknowledged) commit_.stages().follower_ns.record(passed_ns);
    probes_.pop_front();
  }
}

// --- the queue -------------------------------------------------------------------------------

void PeerLink::want(group::Group& group) {
  is_urgent_ = true;
  want_notice(group);
}

void PeerLink::want_notice(group::Group& group) {
  if (!up() || (group.links_wanted & options_.bit) != 0) return;
  group.links_wanted |= options_.bit;
  wanted_.push_back(&group);
}

void PeerLink::let_groups_go() {
  wanted_.erase_if([](const group::Group* group) { return group->leaves; });
  blocked_.erase_if([](const group::Group* group) { return group->leaves; });
  probes_.erase_if([](const Probe& probe) { return probe.group->leaves; });
  if (passed_over_ != nullptr && passed_over_->leaves) passed_over_ = nullptr;
  reader_.let_groups_go();
}

/// Thousands of groups may wait for reads from disk, and a busy shard makes many frames in a tick.
/// So these groups join the queue only when a read has ended or may begin, and from time to time
/// for their heartbeats. They keep their places before the groups that came later.
void PeerLink::requeue_blocked() {
  if (blocked_.empty()) return;
  requeued_ns_ = io_.now_ns();
  is_urgent_ = true;
  move_behind(wanted_, blocked_);
  std::swap(wanted_, blocked_);
}

void PeerLink::on_catch_up_due() {
  is_urgent_ = true;
  requeue_blocked();
  pump();
}

void PeerLink::on_trimmed(group::Group& group) {
  want(group);
  pump();
}

void PeerLink::queue_vote_request(GroupId group, const raft::VoteRequest& request) {
  // A pre-vote is asked for again. A lost request for a vote would cost an election time-out.
  if (!up() || (request.pre_vote && vote_requests_.size() >= kRequestsPerFrameMax)) return;
  vote_requests_.emplace_back(
      request.term.value(), request.last_index.value(), request.last_term.value(), group.value(),
      std::uint8_t{request.pre_vote}, std::uint8_t{request.transfer}, std::uint16_t{0});
}

void PeerLink::queue_control(GroupId group, const raft::Control& control) {
  // Everything else is said again.
  const bool once =
      control.kind == raft::Control::Kind::kRest || control.kind == raft::Control::Kind::kWake;
  if (!up() || (!once && controls_.size() >= kControlsPerFrameMax)) return;
  controls_.emplace_back(control.term.value(), control.number, control.index.value(), group.value(),
                         static_cast<wire::ControlKind>(control.kind), std::uint8_t{0},
                         std::uint16_t{0});
}

bool PeerLink::queue_frame(FrameKind kind, const flatbuffers::FlatBufferBuilder& envelope,
                           std::span<const std::byte> rest) {
  // Short frames still find room when long ones have filled the queue.
  const std::size_t begin = queued_frames_.size();
  const std::size_t more = rest.empty() ? net::frame_bytes_max(options_.batch_bytes_max) : 0;
  if (!up() || begin >= kQueuedBytesMax + more) return false;
  const auto table = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
  const std::size_t padded = (rest.size() + 7) / 8 * 8;
  queued_frames_.resize(begin + frame_prefix_bytes(table.size()) + padded);
  const auto frame = std::span(queued_frames_).subspan(begin);
  std::copy_n(rest.data(), rest.size(),
              frame.data() + write_frame_prefix(frame, kind, table, padded));
  return true;
}

/// They leave with Raft's frame, so neither kind can keep the other from the socket.
void PeerLink::stage_queued() {
  std::ranges::copy(queued_frames_, connection_->out().stage(queued_frames_.size()).begin());
  queued_frames_.clear();
}

bool PeerLink::waits_for_entries() const {
  return !is_urgent_ && !wanted_.empty() && pace_.notices_wait(io_.now_ns()) && !beat_due_ &&
         blocked_.empty() && vote_requests_.empty() && controls_.empty() && queued_frames_.empty();
}

void PeerLink::pump() {
  if (!up() || !connection_->can_gather() || waits_for_entries()) return;
  do {
    make_frame();
    if (!up()) return;  // the link may have been closed meanwhile
    stage_frame();
  } while (passed_over_ != nullptr &&
           connection_->out().queued_bytes() + options_.batch_bytes_max <= kSendBytes);
  is_urgent_ = passed_over_ != nullptr || !wanted_.empty();
  connection_->pump();
}

// --- one frame -------------------------------------------------------------------------------

/// Three kinds of groups compete for the frame, and none may keep it from another for ever (S25). A
/// read may begin for the third kind only: earlier, it could take the window whose bytes the second
/// kind waits for.
void PeerLink::make_frame() {
  frame_.requests.clear();
  frame_.slices.clear();
  frame_.batch_bytes = 0;
  frame_.log_start_bytes = 0;
  frame_.last = {};
  reader_.begin_frame();
  const auto gather_first = [this](group::Group& group) {
    const Gathered gathered = gather(group, /*may_read=*/false);
    if (gathered == Gathered::kBlocked || gathered == Gathered::kFull) want(group);
  };
  // First the group whose batch did not fit into the last frame: behind groups that are read for,
  // it might never fit.
  if (group::Group* group = std::exchange(passed_over_, nullptr)) {
    group->links_wanted &= ~options_.bit;
    gather_first(*group);
  }
  // Then the group whose batches were read. For its next read it queues with the others.
  if (group::Group* group = reader_.take_ready()) gather_first(*group);
  if (!reader_.must_wait()) requeue_blocked();
  gather_waiting();
}

void PeerLink::gather_waiting() {
  const bool are_cold = wanted_.size() >= kColdWantedMin;
  for (std::size_t left = wanted_.size(); left > 0; --left) {
    if (are_cold)
      group::fetch_ahead<group::WithIndex::kYes>(0, left,
                                                 [this](std::size_t at) { return wanted_[at]; });
    group::Group& group = *wanted_.front();
    wanted_.pop_front();
    group.links_wanted &= ~options_.bit;
    const Gathered gathered = gather(group, /*may_read=*/true);
    if (gathered == Gathered::kFull) {
      move_behind(blocked_, wanted_);  // the groups that had no turn come first in the next frame
      add_heartbeats();
      passed_over_ = &group;
      group.links_wanted |= options_.bit;
      return;
    }
    // To the end of the queue: a group with much to send must not starve the others.
    if (gathered == Gathered::kBlocked) {
      group.links_wanted |= options_.bit;
      blocked_.push_back(&group);
    }
  }
}

PeerLink::Gathered PeerLink::gather(group::Group& group, bool may_read) {
  while (const auto plan = group.raft.plan_append(options_.peer)) {
    if (frame_.requests.size() >= kRequestsPerFrameMax) return Gathered::kFull;
    if (plan->log_start) {
      // Many groups may need one, and one may be large.
      if (frame_.log_start_bytes > options_.batch_bytes_max) {
        add_heartbeat(group);
        return Gathered::kBlocked;
      }
      frame_.log_start_bytes += stage_log_start(group);
      group.raft.on_start_sent(options_.peer);
      if (!group.awake) events_.on_woken(group);
      continue;
    }
    if (plan->last_index < plan->next_index) {
      add_empty(group, *plan);
      continue;
    }
    const Gathered gathered = gather_batches(group, *plan, may_read);
    if (gathered == Gathered::kMore) continue;
    // To read the batches may take longer than an election time-out.
    if (gathered != Gathered::kFull && up()) add_heartbeat(group);
    return gathered;
  }
  return Gathered::kDone;
}

PeerLink::Gathered PeerLink::gather_batches(group::Group& group, const raft::AppendPlan& plan,
                                            bool may_read) {
  const auto first = group.index.position_of(plan.next_index);
  if (!first) return Gathered::kDone;
  if (const auto& entry = group.index.batch(*first); entry.folded != 0) {
    commit_.obstacles().want_unfolded(group.id, entry);
    return Gathered::kBlocked;
  }
  // Followers get their batches whole, so they hold whole ones, and Raft resumes where one ends. A
  // peer that names another place is confused, and is cut off (S88).
  if (group.index.batch(*first).first_index != plan.next_index) {
    connection_->close();
    return Gathered::kDone;
  }
  std::size_t bytes = 0;
  Index last;
  bool full = false;
  for (std::size_t i = *first; i < group.index.batch_count(); ++i) {
    const auto& entry = group.index.batch(i);
    if (entry.folded != 0) break;
    const std::size_t size = entry.location.size_bytes;
    if (bytes > 0 && bytes + size > plan.bytes_max) break;
    if (is_new_ && frame_.batch_bytes + size > kFirstFrameBytesMax) break;
    full = frame_.batch_bytes > 0 && frame_.batch_bytes + size > dialer_.batch_bytes_max();
    if (full) break;
    const Slice slice = slice_of(group, i);
    if (slice.bytes.empty()) {
      if (may_read) reader_.read(group, i, wanted_);
      break;
    }
    frame_.slices.push_back(slice);
    frame_.batch_bytes += size;
    bytes += size;
    last = entry.last_index();
  }
  // If a file cannot be read at all, the node is stopping, and this link is down already.
  if (!up()) return Gathered::kDone;
  if (bytes == 0) {
    if (full) return Gathered::kFull;
    return reader_.reads_for(group) ? Gathered::kReading : Gathered::kBlocked;
  }
  add_request(group, plan.request, last, bytes);
  if (!group.awake) events_.on_woken(group);
  frame_.last = {&group, last, 0};
  return full ? Gathered::kFull : Gathered::kMore;
}

PeerLink::Slice PeerLink::slice_of(const group::Group& group, std::size_t position) {
  const segments::Location& location = group.index.batch(position).location;
  if (const auto bytes = commit_.tail().find(location); !bytes.empty()) {
    return {bytes, location.seq, nullptr};
  }
  const CatchUpReader::Found found = reader_.find(group, position);
  return {found.bytes, {}, found.references};
}

void PeerLink::add_request(group::Group& group, const raft::AppendRequest& request, Index last,
                           std::size_t batch_bytes) {
  frame_.requests.emplace_back(request.term.value(), request.prev_index.value(),
                               request.prev_term.value(), request.commit_index.value(),
                               group.id.value(), static_cast<std::uint32_t>(batch_bytes));
  group.raft.on_append_sent(options_.peer, last, batch_bytes);
}

void PeerLink::add_empty(group::Group& group, const raft::AppendPlan& plan) {
  add_request(group, plan.request, plan.request.prev_index, 0);
}

void PeerLink::add_heartbeat(group::Group& group) {
  if (const auto heartbeat = group.raft.plan_heartbeat(options_.peer)) {
    add_empty(group, *heartbeat);
  }
}

/// The frame is full, and on a slow network the groups that are left in the queue may wait for
/// longer than an election time-out. Heartbeats fall due with ticks, so one look per tick is
/// enough.
void PeerLink::add_heartbeats() {
  if (!std::exchange(heartbeats_may_be_due_, false)) return;
  for (std::size_t i = 0; i < wanted_.size(); ++i) {
    if (frame_.requests.size() >= kRequestsPerFrameMax) return;
    add_heartbeat(*wanted_[i]);
  }
}

/// With all producers, in parts before it if they need more than one message (LogStartParts).
std::size_t PeerLink::stage_log_start(const group::Group& group) {
  constexpr std::size_t kSnapshotBytesMax = kEnvelopeBytesMax - 1024;
  const std::size_t part_bytes_max =
      std::min<std::size_t>(kSnapshotBytesMax - group::kMembersBytesMax, dialer_.batch_bytes_max());
  const Index first = group.index.first_index();
  const group::DataEnd data_end = group.data_ends.below(group.index, first);
  const group::Membership members = group::committed_members(group);
  const bool with_times = group::needs_times(members, group.producers);
  const auto parts = group.producers.encode_parts_below(
      first, data_end, part_bytes_max,
      std::max(part_bytes_max, dialer_.batch_bytes_max() < options_.batch_bytes_max
                                   ? std::size_t{dialer_.batch_bytes_max()}
                                   : group::snapshot_bytes_max(commit_.log().options())),
      with_times);
  std::size_t bytes = 0;
  for (std::size_t i = 0; parts.size() > 1 && i < parts.size(); ++i) {
    bytes += stage_log_start(group, {}, parts[i]);
  }
  return bytes + stage_log_start(group, group.index.start(),
                                 group::encode_remembered(members, group.producers, first, data_end,
                                                          kSnapshotBytesMax));
}

std::size_t PeerLink::stage_log_start(const group::Group& group, const segments::TrimPoint& start,
                                      std::span<const std::byte> remembered) {
  envelope_.Clear();
  const auto producers = envelope_.CreateVector(
      reinterpret_cast<const std::uint8_t*>(remembered.data()), remembered.size());
  const auto log_start = wire::CreateLogStart(
      envelope_, group.id.value(), group.raft.term().value(), start.prev_index.value(),
      start.prev_term.value(), start.prev_checksum, producers);
  envelope_.Finish(wire::CreatePeerMessages(envelope_, 0, 0, 0, 0, 0, log_start));
  net::stage_frame(connection_->out(), FrameKind::kPeerMessages, envelope_, 0);
  return envelope_.GetSize();
}

void PeerLink::stage_frame() {
  const bool has_messages =
      !frame_.requests.empty() || !vote_requests_.empty() || !controls_.empty();
  const bool beats = std::exchange(beat_due_, false);
  if (!has_messages && frame_.log_start_bytes == 0 && !beats && queued_frames_.empty()) return;
  if (has_messages || beats) stage_messages();
  if (!queued_frames_.empty()) stage_queued();
  sent_ns_ = io_.now_ns();
  if (frame_.batch_bytes > 0) pace_.on_entries_sent(sent_ns_);
  if (unanswered_since_ns_ == 0) unanswered_since_ns_ = sent_ns_;
  if (frame_.last.group != nullptr && probes_.size() < kProbesMax) {
    frame_.last.queued_ns = io_.now_ns();
    probes_.push_back(frame_.last);
  }
}

void PeerLink::stage_messages() {
  envelope_.Clear();
  flatbuffers::Offset<flatbuffers::Vector<const wire::VoteRequest*>> votes = 0;
  flatbuffers::Offset<flatbuffers::Vector<const wire::AppendRequest*>> appends = 0;
  flatbuffers::Offset<flatbuffers::Vector<const wire::Control*>> controls = 0;
  const std::size_t vote_count = std::min(vote_requests_.size(), kRequestsPerFrameMax);
  if (vote_count > 0) votes = envelope_.CreateVectorOfStructs(vote_requests_.data(), vote_count);
  if (!frame_.requests.empty()) {
    appends = envelope_.CreateVectorOfStructs(frame_.requests);
    is_new_ = false;
  }
  const std::size_t control_count = std::min(controls_.size(), kControlsPerFrameMax);
  if (control_count > 0) {
    controls = envelope_.CreateVectorOfStructs(controls_.data(), control_count);
  }
  envelope_.Finish(wire::CreatePeerMessages(envelope_, votes, 0, appends, 0, controls));
  vote_requests_.erase(vote_requests_.begin(),
                       vote_requests_.begin() + static_cast<std::ptrdiff_t>(vote_count));
  controls_.erase(controls_.begin(),
                  controls_.begin() + static_cast<std::ptrdiff_t>(control_count));
  net::SendQueue& out = connection_->out();
  net::stage_frame(out, FrameKind::kPeerMessages, envelope_, frame_.batch_bytes);
  for (const Slice& slice : frame_.slices) {
    if (slice.references == nullptr) {
      out.append_pinned(slice.bytes, commit_.tail(), slice.tail_seq);
    } else {
      out.append_counted(slice.bytes, *slice.references);
    }
  }
}

}  // namespace sluice::replication
