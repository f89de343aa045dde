#include "engine/state/states.h"

#include <algorithm>
#include <utility>

#include "engine/net/frames.h"
#include "engine/state/base_reads.h"
#include "engine/state/compactions.h"
#include "engine/state/download.h"
#include "engine/state/eraser.h"
#include "engine/state/housekeeper.h"
#include "engine/state/replica_driver.h"
#include "engine/state/room_keeper.h"
#include "engine/state/snapshot_scrubber.h"
#include "engine/state/upload.h"
#include "wire/version_3.h"

namespace sluice::state {
namespace {

constexpr std::uint64_t kSnapshotBytesMax = std::uint64_t{1} << 60;

wire::SnapshotNews news_of(GroupId group, const segments::Snapshot& snapshot) {
  const segments::TrimPoint& at = snapshot.position;
  return {at.prev_index.value(),
          at.prev_term.value(),
          at.prev_checksum,
          snapshot.size_bytes,
          snapshot.content_checksum,
          group.value(),
          0};
}

}  // namespace

struct States::Parts {
  explicit Parts(Context& of) : context(of) {}

  GroupSnapshots& snapshots_of(group::Group& group) {
    return snapshots.try_emplace(group.id, context, group).first->second;
  }

  void hear(NodeId from, const wire::SnapshotNews& news) {
    group::Group* const group = context.groups.find(GroupId(news.group()));
    if (group == nullptr || group->deleted) return;
    auto& offers = snapshots_of(*group).offers;
    if (news.index() == 0 || news.term() == 0 || news.size_bytes() > kSnapshotBytesMax) {
      offers.erase(from);
      return;
    }
    offers[from] = {
        .snapshot = {.origin = context.cluster().value(),
                     .group = group->id,
                     .position = {Index(news.index()), Term(news.term()), news.batch_checksum()},
                     .size_bytes = news.size_bytes(),
                     .content_checksum = news.checksum()},
        .heard_ns = context.io.now_ns()};
  }

  void hear(NodeId from, const wire::ReplicaNews& news) {
    group::Group* const group = context.groups.find(GroupId(news.group()));
    if (group != nullptr && !group->deleted) snapshots_of(*group).replicas.hear(from, news);
  }

  Context& context;
  AllSnapshots snapshots;
  RoomKeeper room{context, snapshots};
  Housekeeper housekeeper{context, snapshots};
  Download download{context, snapshots};
  Upload upload{context, snapshots};
  ToLeader to_leader{context};
  Compactions compactions{context, snapshots, to_leader};
  BaseReads base_reads{context, snapshots};
  SnapshotScrubber scrubber{context, snapshots};
  Eraser eraser{context};
  Deliveries deliveries{context.commit.tail()};
  std::vector<std::unique_ptr<Driver>> drivers;
  std::vector<std::unique_ptr<Driver>> leaving;  // until their reads have ended
};

States::States(Context context)
    : context_(std::move(context)), parts_(std::make_unique<Parts>(context_)) {}

States::~States() = default;

void States::start() {
  parts_->housekeeper.list();
  parts_->eraser.start();
}

void States::attach(std::shared_ptr<Port> port) {
  had_ports_ = true;
  if (auto compaction = std::dynamic_pointer_cast<CompactionPort>(port)) {
    return parts_->compactions.attach(std::move(compaction));
  }
  arriving_.push_back(std::move(port));
  has_ports_ = true;
}

bool States::is_called() const {
  return std::ranges::any_of(parts_->drivers,
                             [](const auto& driver) { return driver->port().called.load(); });
}

bool States::may_read(GroupId group) const {
  constexpr std::size_t kSearchedMax = 16;
  if (!arriving_.empty() || parts_->drivers.size() > kSearchedMax) return true;
  return std::ranges::any_of(parts_->drivers,
                             [group](const auto& driver) { return driver->port().group == group; });
}

void States::turn() {
  // The old replica of a group leaves before a new one comes.
  for (auto& driver : parts_->drivers) {
    if (!driver->is_over()) continue;
    driver->close();
    parts_->leaving.push_back(std::move(driver));
  }
  std::erase(parts_->drivers, nullptr);
  if (!arriving_.empty()) admit();
  for (const auto& driver : parts_->drivers) {
    std::atomic<bool>& called = driver->port().called;
    driver->turn(called.load() && called.exchange(false));
  }
  has_ports_ = !parts_->drivers.empty() || !arriving_.empty();
}

void States::admit() {
  std::erase_if(arriving_, [this](const std::shared_ptr<Port>& port) {
    group::Group* const group = context_.groups.find(port->group);
    if (port->closed) return true;
    if (context_.groups.is_deleted(port->group)) {
      port->end_with(Errc::kUnknownGroup);
      return true;
    }
    const group::Whereabouts& known = context_.groups.whereabouts();
    const GroupReport& report = known.report_of(port->group);
    if (context_.groups.is_elsewhere(port->group)) {
      // A group that is on its way to this node is worth the wait.
      const bool stays_away =
          report.is_heard() && report.is_placed() && !report.names(context_.self);
      if (stays_away) port->end_with(Errc::kElsewhere);
      return stays_away;
    }
    if (group == nullptr) return false;
    if (const auto replica = std::dynamic_pointer_cast<ReplicaPort>(port)) {
      parts_->drivers.push_back(std::make_unique<ReplicaDriver>(
          context_, parts_->deliveries, parts_->to_leader, parts_->snapshots_of(*group), replica));
    } else {
      parts_->drivers.push_back(
          std::make_unique<Driver>(context_, parts_->deliveries, *group, port));
    }
    return true;
  });
}

void States::tick() {
  if (context_.stopping) return;
  parts_->eraser.tick();
  if (!had_ports_ && parts_->snapshots.empty() && parts_->room.is_idle()) return;
  if (context_.io.now_ns() >= next_review_ns_) tick_snapshots();
  parts_->scrubber.tick();
  parts_->base_reads.tick();
  for (const auto& driver : parts_->drivers) driver->tick();
  std::erase_if(parts_->leaving, [](const auto& driver) { return driver->gone(); });
  parts_->deliveries.tick();
  std::erase_if(forgotten_, [this](const auto& group) { return let_go(*group); });
}

std::uint64_t States::compacting_bytes() const { return parts_->compactions.log_bytes(); }

bool States::wants_space() const { return parts_->room.wants_space(); }

/// It looks at each group with snapshots, and at each node's offer. With many groups or nodes, it
/// runs less often than the ticks.
void States::tick_snapshots() {
  constexpr std::size_t kGroupsPerTick = 64, kLinksPerTick = 8;
  const std::uint64_t pause_ns =
      (parts_->snapshots.size() / kGroupsPerTick + context_.links().size() / kLinksPerTick) *
      context_.config.tick_ms * kNsPerMs;
  next_review_ns_ = context_.io.now_ns() + std::min(pause_ns, context_.election_ns() / 4);
  for (auto& [id, snapshots] : parts_->snapshots) snapshots.review();
  parts_->room.tick();
  parts_->compactions.tick();
  announce();
  parts_->housekeeper.tick();
  parts_->download.tick();
}

/// Tells all nodes what has changed, and everything once in each election time-out.
void States::announce() {
  const bool repeats = context_.io.now_ns() >= next_news_ns_;
  if (repeats) next_news_ns_ = context_.io.now_ns() + context_.election_ns();
  announce_replicas(repeats);
  announce_full_groups();
  std::vector<wire::SnapshotNews> news;
  for (auto& [id, snapshots] : parts_->snapshots) {
    const segments::Snapshot* const own = snapshots.held();
    const segments::Snapshot held = own != nullptr ? *own : segments::Snapshot{};
    const bool changed = std::exchange(snapshots.announced, index_of(held)) != index_of(held);
    if (changed || (repeats && own != nullptr)) news.push_back(news_of(id, held));
  }
  if (news.empty()) return;
  for (const auto& link : context_.links()) {
    std::vector<wire::SnapshotNews> carried;
    for (const wire::SnapshotNews& each : news) {
      const GroupId id(each.group());
      if (!link->lane().carries(id)) continue;
      // A copy that is dropped may not know the group's present members.
      if (each.index() == 0 || parts_->snapshots.at(id).concerns(link->peer()))
        carried.push_back(each);
    }
    net::for_each_page(carried, [&](const auto* items, std::size_t count) {
      flatbuffers::FlatBufferBuilder envelope;
      envelope.Finish(
          wire::CreatePeerStates(envelope, envelope.CreateVectorOfStructs(items, count)));
      link->queue_frame(kPeerStates, envelope, {});
    });
  }
}

void States::announce_replicas(bool repeats) {
  std::vector<const GroupSnapshots*> due;
  for (auto& [id, snapshots] : parts_->snapshots) {
    if (std::exchange(snapshots.replicas.has_changed, false) || repeats) due.push_back(&snapshots);
  }
  if (due.empty()) return;
  for (const auto& link : context_.links()) {
    std::vector<wire::ReplicaNews> carried;
    for (const GroupSnapshots* each : due) {
      if (!link->lane().carries(each->group.id)) continue;
      if (const auto news = each->replicas.news_for(link->peer())) carried.push_back(*news);
    }
    net::for_each_page(carried, [&](const auto* items, std::size_t count) {
      flatbuffers::FlatBufferBuilder envelope;
      const auto list = envelope.CreateVectorOfStructs(items, count);
      envelope.Finish(wire::CreatePeerStates(envelope, 0, nullptr, list));
      link->queue_frame(kPeerStates, envelope, {});
    });
  }
}

/// A follower with room would send commands that the leader drops. They would hold up those that
/// may use the reserve.
void States::announce_full_groups() {
  if (context_.io.now_ns() < next_full_news_ns_) return;
  next_full_news_ns_ = context_.io.now_ns() + context_.election_ns() / 4;
  const std::vector<GroupId> before = std::exchange(full_groups_, {});
  for (const auto& [id, snapshots] : parts_->snapshots) {
    const raft::Raft& raft = snapshots.group.raft;
    if (raft.role() == raft::Role::kLeader && raft.full_node() != kNoNode)
      full_groups_.push_back(id);
  }
  if (full_groups_.empty()) return;
  for (const auto& link : context_.links()) {
    std::vector<std::uint32_t> carried;
    for (const GroupId id : full_groups_) {
      // A leader that alone is full hands over before the second look.
      if (link->lane().carries(id) && std::ranges::binary_search(before, id))
        carried.push_back(id.value());
    }
    net::for_each_page(carried, [&](const auto* items, std::size_t count) {
      flatbuffers::FlatBufferBuilder envelope;
      const auto list = envelope.CreateVector(items, count);
      envelope.Finish(wire::CreatePeerStates(envelope, 0, nullptr, 0, list));
      link->queue_frame(kPeerStates, envelope, {});
    });
  }
}

void States::read(Figures& figures) const {
  for (const Figure count :
       {Figure::kReplicas, Figure::kReplicasStopped, Figure::kReplicasDiffer}) {
    figures.add(count, 0);
  }
  parts_->compactions.read(figures);
  parts_->room.read(figures);
  parts_->scrubber.read(figures);
  parts_->eraser.read(figures);
  std::uint32_t listed = 0;
  for (const bool with_problem : {true, false}) {
    for (const auto& [id, snapshots] : parts_->snapshots) {
      const ReplicaSet& replicas = snapshots.replicas;
      if (snapshots.group.deleted || replicas.state() == ReplicaState::kNone) continue;
      if (replicas.has_problem() == with_problem) replicas.read(figures, listed++ < kLargestGroups);
    }
  }
}

States::Taken States::on_frame(replication::PeerSession& from, const FrameView& frame) {
  if (frame.kind == kClientFetch) {
    return parts_->upload.on_request({.node = from.peer}, frame) ? Taken::kYes : Taken::kClose;
  }
  if (frame.kind == kClientFetchReply) {
    return parts_->download.on_reply(frame) ? Taken::kYes : Taken::kClose;
  }
  if (frame.kind != kPeerStates) return Taken::kClose;
  const auto envelope = envelope_as<wire::PeerStates>(frame);
  if (!envelope) return Taken::kClose;
  if (const auto* const all = (*envelope)->snapshots()) {
    for (const wire::SnapshotNews* news : *all) parts_->hear(from.peer, *news);
  }
  if (const auto* const all = (*envelope)->replicas()) {
    for (const wire::ReplicaNews* news : *all) parts_->hear(from.peer, *news);
  }
  if (const auto* const all = (*envelope)->full_groups()) {
    for (const std::uint32_t id : *all) parts_->to_leader.hear_full(from.peer, GroupId(id));
  }
  if (const auto* const all = (*envelope)->rooms()) {
    for (const wire::RoomNews* news : *all) parts_->room.hear(from.peer, *news);
  }
  if (const wire::Wish* const wish = (*envelope)->wish()) parts_->to_leader.take(*wish);
  if (frame.batches.empty()) return Taken::kYes;
  return parts_->to_leader.take(from.connection.writable(frame.batches));
}

States::Taken States::on_fetch(serving::ClientSession& from, const FrameView& frame) {
  return parts_->upload.on_request({.client = from.ref}, frame) ? Taken::kYes : Taken::kClose;
}

void States::read_base(const serving::ClientRef& client, std::uint64_t request_id,
                       const LocalRead& what) {
  parts_->base_reads.add({client, request_id, what});
}

void States::let_groups_go(std::vector<std::unique_ptr<group::Group>> groups) {
  for (auto& group : groups) {
    group->deleted = true;
    parts_->to_leader.forget(group->id);
    if (!let_go(*group)) forgotten_.push_back(std::move(group));
  }
}

bool States::still_uses(GroupId id) const {
  return std::ranges::any_of(forgotten_, [id](const auto& group) { return group->id == id; });
}

bool States::let_go(const group::Group& group) {
  const auto serves = [&](const auto& driver) { return driver->port().group == group.id; };
  if (std::ranges::any_of(parts_->drivers, serves) || parts_->compactions.serves(group.id))
    return false;
  const auto found = parts_->snapshots.find(group.id);
  if (found == parts_->snapshots.end()) return true;
  if (found->second.busy || found->second.has_files()) return false;
  // Otherwise the next copy could get its vote for the base of this one.
  if (group.raft.is_frozen() && found->second.announced != Index{}) return false;
  parts_->snapshots.erase(found);
  return true;
}

void States::stop() {
  context_.stopping = true;
  parts_->download.stop();
}

void States::end() {
  stop();
  parts_->compactions.end();
  for (const auto& port : arriving_) port->end_with(Errc::kShuttingDown);
  for (const auto& driver : parts_->drivers) driver->port().end_with(Errc::kShuttingDown);
}

bool States::gone() const {
  return parts_->housekeeper.gone() && parts_->download.gone() && parts_->upload.gone() &&
         parts_->base_reads.gone() && parts_->scrubber.gone() && parts_->eraser.gone() &&
         std::ranges::all_of(parts_->drivers, &Driver::gone) &&
         std::ranges::all_of(parts_->leaving, &Driver::gone);
}

}  // namespace sluice::state
