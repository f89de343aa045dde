#include "engine/shard/cluster/admission.h"

#include <algorithm>
#include <utility>

#include "engine/net/frames.h"
#include "engine/shard/common/units.h"
#include "engine/storage/founder_mark.h"
#include "wire/cluster_identity.h"

namespace sluice::shard {

Admission::Admission(io::Io& io, const ShardOptions& options, Members& members,
                     group::Groups& groups, storage::GroupCommit& commit,
                     replication::PeerSessions& sessions, Reporter& reporter, Events& events)
    : io_(io),
      options_(options),
      node_(options.node->admission),
      members_(members),
      groups_(groups),
      commit_(commit),
      sessions_(sessions),
      reporter_(reporter),
      events_(events),
      file_(io, options.config.data_dir, [this](std::int32_t result) { on_written(result); }) {}

std::uint64_t Admission::identity() const {
  if (node_.identity() == 0) node_.learn_identity(members_.identity());
  return node_.identity();
}

std::string Admission::problem() const {
  const std::uint64_t wanted = parse_cluster_identity(options_.config.cluster_identity);
  const std::uint64_t own = identity() != 0 ? identity() : members_.identity_to_found();
  const std::string directory = "data directory " + options_.config.data_dir;
  if (identity() != 0 && identities_differ(own, wanted)) {
    return directory + " belongs to the cluster with the identity " + cluster_identity_text(own) +
           ", not to " + options_.config.cluster_identity +
           " (--cluster-identity): start this node with its own directory, or correct the option";
  }
  // A founder that was stopped at the last moment has met the others, and may still begin.
  const bool is_decided = own != 0 || options_.shard == ShardId(0);
  if (wanted == 0 || members_.takes_part() || own == wanted || !is_decided) return {};
  return directory + " has never taken part in the cluster with the identity " +
         options_.config.cluster_identity +
         ": start this node with its own directory, or join with an empty one and --join. To found "
         "a new cluster with it, as after a restore, leave --cluster-identity out";
}

void Admission::start(bool is_log_whole) {
  is_log_whole_ = is_log_whole;
  constexpr std::uint64_t kTimeoutsToFind = 8;  // witnesses whose addresses may be unknown
  if (members_.takes_part() || members_.has_moved())
    waiting_ticks_ = (members_.has_moved() ? kTimeoutsToFind : 1) * election_ticks(options_.config);
  using replication::PeerDialer;
  if (waiting_ticks_ > 0 && !options_.config.seeds.empty()) {
    calling_ticks_ = 1 + (PeerDialer::kHandshakeNsMax + PeerDialer::kBackoffNsMax) /
                             (options_.config.tick_ms * kNsPerMs);
  }
  if (options_.shard == ShardId(0) && !options_.config.cluster_identity.empty()) {
    storage::kFoundedTwice.remove(io_, options_.config.data_dir);
  }
  if (options_.shard == ShardId(0) && node_.rollbacks() != 0) {
    reporter_.tell_now({Notice::Level::kWarning, "rolled_back",
                        "the data directory is an old copy, and has not caught up yet: this node "
                        "does not vote until then"});
  }
  follow_rollbacks();
  wait_for_witnesses(0);
}

void Admission::tick(std::uint64_t passed_ticks) {
  follow_rollbacks();
  if (waiting_ticks_ > 0) wait_for_witnesses(passed_ticks);
  const std::uint64_t chunks = commit_.counters().chunks_written;
  if (std::exchange(chunks_written_, chunks) != chunks) node_.has_written = true;
  if (options_.shard != ShardId(0) || stopping_) return;
  if (!identity_told_ && identity() != 0) tell_of_states();
  advance();
  announce();
  const bool is_time = io_.now_ns() - written_ns_ >= period_ns() && !commit_.full();
  const NodeAdmission::Due least = is_time ? NodeAdmission::Due::kLater : NodeAdmission::Due::kNow;
  if (node_.due() >= least && io_.now_ns() >= next_write_ns_) write();
}

/// Otherwise an old copy and a lagging node could elect a leader, a moment before the witness
/// answers. With seeds, silence at a listed address proves nothing until a witness that runs
/// elsewhere has had the time to call.
void Admission::wait_for_witnesses(std::uint64_t passed_ticks) {
  const auto has_answered = [this](const auto& link) {
    return link->up() || (calling_ticks_ == 0 && silent_.contains(link->peer())) ||
           testified_.contains({link->peer(), link->lane().shard});
  };
  calling_ticks_ -= std::min(calling_ticks_, passed_ticks);
  waiting_ticks_ -= std::min(waiting_ticks_, passed_ticks);
  if (waiting_ticks_ == 0 && calling_ticks_ > 0) waiting_ticks_ = 1;
  if (std::ranges::all_of(members_.links().all(), has_answered)) waiting_ticks_ = 0;
  members_.set_waits_for_witnesses(waiting_ticks_ > 0);
}

// --- hellos --------------------------------------------------------------------------------------

replication::Testimony Admission::testimony_for(NodeId peer) const {
  // Nodes that abstain answer each other, too.
  const auto is_led = [this](const auto& group) {
    const NodeId leader = group->raft.leader();
    return leader == options_.identity.node || group->raft.is_dormant() ||
           (leader != kNoNode && members_.links().is_up(leader));
  };
  replication::Testimony testimony{.cluster_identity = identity(),
                                   .founded_ms = node_.founded_ms(),
                                   .has_majority = members_.takes_part() &&
                                                   members_.majority_answers() &&
                                                   std::ranges::any_of(groups_.all(), is_led)};
  if (!node_.is_rolled_back()) {
    testimony.address = options_.config.address;
    // A shard without a log takes part only when its links are up, so that is no condition.
    testimony.is_current = waiting_ticks_ == 0;
  }
  if (const storage::Incarnation seen = node_.witnessed(peer); seen.count != 0) {
    testimony.witnessed.emplace(seen.count, seen.nonce, seen.directory);
  }
  return testimony;
}

/// A follower that has denied its entries once is being repaired, and may know why it lacks them.
std::vector<wire::Acknowledged> Admission::acknowledged_by(NodeId peer,
                                                           replication::Lane lane) const {
  std::vector<wire::Acknowledged> all;
  for (const auto& group : groups_.all()) {
    if (group->raft.role() != raft::Role::kLeader || !lane.carries(group->id)) continue;
    const raft::Progress* const progress = group->raft.progress(peer);
    if (progress == nullptr || progress->regressed() || progress->match_index() == Index{})
      continue;
    all.emplace_back(group->raft.term().value(), progress->match_index().value(), group->id.value(),
                     0);
  }
  return all;
}

void Admission::hear(NodeId peer, const wire::Hello& hello) {
  if (hello.cluster_identity() == identity()) node_.learn_founded(hello.founded_ms());
  if (hello.has_majority()) calling_ticks_ = 0;  // it follows a leader, so it does not lag
  judge(peer, hello.witnessed());
}

void Admission::hear(NodeId peer, const wire::HelloReply& reply) {
  if (waiting_ticks_ > 0) testified_.emplace(peer, ShardId(reply.shard()));
  judge(peer, reply.witnessed());
  if (reply.acknowledged() == nullptr || !is_log_whole_) return;
  for (const wire::Acknowledged* acknowledged : *reply.acknowledged()) {
    const group::Group* const group = groups_.find(GroupId(acknowledged->group()));
    if (group == nullptr || group->deleted || group->is_hidden ||
        !lacks_acknowledged(group->raft.term(), group->raft.log().last_index(), *acknowledged)) {
      continue;
    }
    if (node_.note_missing_entries()) {
      tell_of_rollback(peer, "knows that it had acknowledged entry " +
                                 std::to_string(acknowledged->index()) + " of group " +
                                 std::to_string(acknowledged->group()) + ", which it lacks");
    }
    return follow_rollbacks();
  }
}

void Admission::judge(NodeId witness, const wire::Incarnation* witnessed) {
  if (witnessed != nullptr &&
      node_.judge({witnessed->count(), witnessed->nonce(), witnessed->directory()})) {
    tell_of_rollback(witness, "has seen a later state of it");
  }
  follow_rollbacks();
  if (rollbacks_ != 0) tell_of_states();
}

void Admission::follow_rollbacks() {
  const std::uint32_t rollbacks = node_.rollbacks();
  if (std::exchange(rollbacks_, rollbacks) == rollbacks) return;
  is_behind_ = true;
  is_log_whole_ = false;
  advanced_ns_ = 0;
  events_.on_rolled_back();
}

void Admission::on_caught_up() {
  if (std::exchange(is_behind_, false)) node_.note_caught_up(storage::wall_ms(io_));
}

std::optional<SecondCluster::Verdict> Admission::judge_cluster(const wire::Hello& hello) {
  std::uint64_t other = hello.cluster_identity();
  // Versions before 0.4.0 name only the directories that they have met.
  const wire::Founding* const word = hello.founding();
  if (other == 0 && members_.began_here() && word != nullptr && word->takes_part() != 0) {
    other = word->directories();
  }
  if (!identities_differ(identity(), other)) return std::nullopt;

  const catalogue::Catalogue& members = *members_.catalogue();
  const bool same_founders =
      hello.founders() != nullptr &&
      std::ranges::equal(std::vector(hello.founders()->begin(), hello.founders()->end()),
                         members.founders, {}, {}, [](NodeId node) { return node.value(); });
  // An older version has made the directory, which says nothing of a founding that came later.
  const bool is_undated =
      members_.began_here() && node_.founded_ms() == storage::AdmissionRecord::kLongAgo;
  const SecondCluster meeting{
      .is_configured = !options_.config.cluster_identity.empty(),
      .is_restored = options_.is_restored,
      .began_here = members_.began_here(),
      .is_sole_voter = members.founders.size() == 1 && members_.voters().voters == members.founders,
      .founded_ms = is_undated ? 0 : node_.founded_ms(),
      .other_founded_ms = hello.founded_ms(),
      .other_has_majority = hello.has_majority(),
      .other_has_grown = same_founders && members.find(NodeId(hello.node_id())) == nullptr};
  if (meeting.verdict() == SecondCluster::Verdict::kBar) {
    (void)storage::kFoundedTwice.set(io_, options_.config.data_dir);  // the node fails either way
    node_.request_write();  // which syncs the directory, and so the mark
  }
  if (io_.now_ns() >= second_cluster_until_ns_) {
    Notice notice(Notice::Level::kError, "second_cluster",
                  "node " + std::to_string(hello.node_id()) +
                      " of another cluster with this name counts this node as its member. It has "
                      "the identity " +
                      cluster_identity_text(other) + ", and this cluster has " +
                      cluster_identity_text(identity()) + ": stop one of the two");
    notice.numbers = {{"peer", hello.node_id()}};
    reporter_.tell_now(std::move(notice));
  }
  using replication::PeerDialer;  // the peer dials again within this time
  second_cluster_until_ns_ = io_.now_ns() + PeerDialer::kHandshakeNsMax + PeerDialer::kBackoffNsMax;
  return meeting.verdict();
}

// --- incarnations --------------------------------------------------------------------------------

std::uint64_t Admission::period_ns() const {
  return std::uint64_t{options_.incarnation_timeouts} * options_.config.election_timeout_ms *
         kNsPerMs;
}

void Admission::advance() {
  const std::uint64_t now_ns = io_.now_ns();
  // A node without peers needs only the first one. That shows that it has taken part, if it is a
  // copy from the time before the others joined.
  const bool is_due = advanced_ns_ == 0 || (node_.has_written && !members_.links().all().empty() &&
                                            now_ns - advanced_ns_ >= period_ns());
  if (!is_due || !members_.is_admitted() || commit_.full() || !members_.majority_answers() ||
      node_.is_rolled_back()) {
    return;
  }
  // After a strict start the node takes no part yet, and an incarnation would say that it did.
  if (groups_.all().front()->raft.awaits_term_bound()) return;
  // A virtual machine that resumes from a snapshot has the old nonce in its memory, and a gap in
  // its wall clock. With that nonce, its new counts would cover the ones that it has lost. A mere
  // pause begins no run, because each run pushes an old one out of the record.
  const std::uint64_t wall_ms = storage::wall_ms(io_);
  const bool has_gap = wall_ms > advanced_ms_ + (now_ns - advanced_ns_ + period_ns()) / kNsPerMs;
  const bool begins_run = node_.announced().count == 0 || has_gap;
  node_.has_written = false;
  node_.advance(wall_ms, begins_run ? std::optional(io_.random()) : std::nullopt);
  advanced_ns_ = std::max<std::uint64_t>(now_ns, 1);
  advanced_ms_ = wall_ms;
}

/// On the connection that the peer has dialled: this node has judged the evidence in its hello, so
/// the peer may replace that now.
void Admission::announce() {
  const storage::Incarnation own = node_.announced();
  if (own.count == 0) return;
  for (const auto& link : members_.links().all()) {
    replication::PeerSession* const to = sessions_.session_of(link->peer(), GroupId(0));
    if (to == nullptr || !to->is_witness) continue;
    if (std::exchange(to->incarnation_told, own.count) == own.count) continue;
    const wire::Incarnation incarnation(own.count, own.nonce, own.directory);
    flatbuffers::FlatBufferBuilder envelope;
    wire::PeerMessagesBuilder messages(envelope);
    messages.add_incarnation(&incarnation);
    envelope.Finish(messages.Finish());
    net::stage_frame(to->connection.out(), FrameKind::kPeerMessages, envelope, 0);
  }
}

void Admission::witness(NodeId peer, const wire::Incarnation& announced) {
  node_.witness(peer, {announced.count(), announced.nonce(), announced.directory()});
}

// --- the file ------------------------------------------------------------------------------------

void Admission::write() {
  if (file_.busy()) return;
  std::vector<NodeId> peers;
  for (const auto& link : members_.links().all()) peers.push_back(link->peer());
  node_.keep_witnessed(peers);
  written_ns_ = io_.now_ns();
  const storage::AdmissionRecord record = node_.begin_write();
  file_.write(storage::kAdmissionFileName, storage::encode_admission(record));
}

/// A failure stops nothing: the peers keep the last incarnation, and their evidence.
void Admission::on_written(std::int32_t result) {
  node_.end_write(result >= 0);
  if (result < 0) next_write_ns_ = io_.now_ns() + period_ns();
  if (stopping_ && result >= 0 && node_.due() != NodeAdmission::Due::kNo) write();
}

void Admission::stop() {
  stopping_ = true;
  if (options_.shard == ShardId(0) && node_.due() != NodeAdmission::Due::kNo) write();
}

// --- for people ----------------------------------------------------------------------------------

void Admission::tell_of_rollback(NodeId witness, const std::string& evidence) {
  Notice notice(Notice::Level::kError, "rolled_back",
                "the data directory is an old copy: node " + std::to_string(witness.value()) + " " +
                    evidence + ". This node does not vote until it has caught up");
  notice.numbers = {{"peer", witness.value()}};
  reporter_.tell_now(std::move(notice));
}

void Admission::tell_of_states() {
  if (options_.shard != ShardId(0)) return;
  if (identity() != 0 && !std::exchange(identity_told_, true)) {
    reporter_.tell_now({Notice::Level::kInfo, "identity",
                        "the cluster has the identity " + cluster_identity_text(identity())});
  }
  if (node_.record().may_have_lost && !std::exchange(loss_told_, true)) {
    reporter_.tell_now(
        {Notice::Level::kError, "took_part_rolled_back",
         "this node took part in the cluster as an old copy, so acknowledged entries may be lost. "
         "Check the data, then restart it once with --accept-data-loss"});
  }
}

void Admission::read(Figures& figures) const {
  figures.add(Figure::kAwaitsWitnesses, waiting_ticks_ > 0);
  for (const auto& [peer, address] : members_.links().unlisted())
    figures.add(Figure::kPeerMoved, 1, peer.value());
  if (options_.shard != ShardId(0)) return;
  const storage::AdmissionRecord record = node_.record();
  figures.add(Figure::kRollbacks, node_.rollbacks());
  figures.add(Figure::kRolledBack, record.rolled_back);
  figures.add(Figure::kTookPartRolledBack, record.may_have_lost);
  figures.add(Figure::kSecondCluster, io_.now_ns() < second_cluster_until_ns_);
}

}  // namespace sluice::shard
