// What must hold when faults are over: for everybody (safety), or for a majority (liveness).
#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "engine/group/successor.h"
#include "engine/shard/cluster/node_list.h"
#include "segments/full_disk.h"
#include "tests/sim/run.h"

namespace sluice::sim {
namespace {

constexpr Time kRestMax = 120 * kSecond;  // for the cluster to come to rest once nothing fails
constexpr Time kMarkMax = 10 * kSecond;
/// What a cluster at rest may do: events in a tick, for each shard and each group of each node.
/// Restarts and dials that fail go on and take up to twenty; two nodes that keep each other busy,
/// hundreds.
constexpr std::uint64_t kRestEventsMax = 100;
constexpr Time kStopMax = 20 * kSecond;

/// True if a segment has live batches, and no entry of an index reaches into it. It would stay.
bool counts_dead_batches(shard::Shard* shard) {
  if (shard == nullptr) return false;
  std::set<Epoch> used;
  for (const auto& group : shard->groups().all()) {
    for (std::size_t i = 0; i < group->index.batch_count(); ++i) {
      const segments::GroupIndex::Entry& entry = group->index.batch(i);
      for (Epoch at = entry.location.epoch; at <= entry.last_epoch(); at = at.next())
        used.insert(at);
    }
  }
  const segments::SegmentTable& table = shard->commit().log().segments();
  for (std::size_t i = 0; i < table.size(); ++i) {
    if (table.at(i).live_batches > 0 && !used.contains(table.at(i).epoch)) return true;
  }
  return false;
}

/// True if the stream has a segment that is half dead, and must be able to free it on a full disk.
bool keeps_half_dead_segment(const segments::SegmentLog& log, bool has_small_segments,
                             const Disk& disk) {
  const std::uint64_t size = log.options().segment_bytes;
  if (has_small_segments) {
    // A few votes fill one of them.
    if (!log.reserve_is_short() || log.empty_segments() <= 2) return false;
  } else if (log.empty_segments() <= 2) {
    // These are limits that segments/README.md names.
    if (disk.pages_in_use() + 2 > disk.capacity_pages) return false;
    const std::uint64_t padding = size - log.active_bytes_left() - log.active_live_bytes();
    if (log.empty_segments() < 2 && padding > size / 4) return false;
  }
  for (std::size_t i = 0; i < log.segments().size(); ++i) {
    const segments::SegmentInfo& segment = log.segments().at(i);
    if (log.writes_to(segment.epoch) || segment.dead()) continue;
    if (segments::is_needed_for_cut(log.segments(), segment)) continue;
    if (segment.dead_bytes() >= segment.file_bytes / 2) return true;
  }
  return false;
}

std::string placement_text(const raft::Raft& raft) {
  const raft::Configuration& members = raft.configuration().configuration;
  if (!members.wish) return {};
  return " voters " + shard::list(members.voters) +
         (members.joint() ? " from " + shard::list(members.outgoing) : "") + " wish " +
         shard::list(members.wish->voters) + (raft.is_below_floor() ? " new" : "") +
         (raft.is_frozen() ? " frozen" : "") +
         (raft.awaits_term_bound() ? " asks"
          : raft.unproven()        ? " unproven"
                                   : "");
}

bool is_full(shard::Shard* shard) { return shard != nullptr && shard->commit().full(); }

}  // namespace

bool Run::is_founded() const {
  return std::ranges::all_of(nodes_, [](const auto& n) {
    if (n->final || n->replaced) return true;
    return n->state() == Node::State::kUp &&
           std::ranges::all_of(
               n->shards(), [](const shard::Shard* s) { return s != nullptr && s->takes_part(); });
  });
}

void Run::mend_everything() {
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    for (std::size_t j = 0; j < machines_.size(); ++j) {
      if (i != j) mend_link(i, j);
    }
  }
  for (const auto& node : nodes_) mend(*node);
}

bool Run::is_stillborn() const {
  const auto waits = [](const shard::Shard* s) { return s != nullptr && !s->takes_part(); };
  // A founder that has cut its log accepts only peers that take part, and these wait for it.
  const auto is_cut_too_early = [&](const auto& cut) {
    for (std::size_t i = 0; sound(*cut) && i < cut->shards().size(); ++i) {
      const auto waits_for_it = [&](const auto& n) {
        const auto& shards = n->shards();  // it may have fewer
        return n == cut || (sound(*n) && !shards.empty() && waits(shards[i % shards.size()]));
      };
      const shard::Shard* const own = cut->shards()[i];
      if (own != nullptr && own->rejoins() && std::ranges::all_of(nodes_, waits_for_it))
        return true;
    }
    return false;
  };
  if (std::ranges::any_of(nodes_, is_cut_too_early)) return true;
  return std::ranges::any_of(nodes_, [](const auto& n) { return n->final || n->replaced; }) &&
         std::ranges::any_of(nodes_, [&](const auto& n) {
           return sound(*n) && std::ranges::any_of(n->shards(), waits);
         });
}

bool Run::features_settled() const {
  if (passing_ && !passing_->done()) return false;
  Features raised = 0, active = kFeatures;
  bool all_run = true;
  for (const auto& node : nodes_) {
    const shard::Shard* const shard = sound(*node) ? node->shards().front() : nullptr;
    all_run &= shard != nullptr;
    if (shard == nullptr) continue;
    if (passing_ && !passing_->are_forgotten_by(*node)) return false;
    raised |= shard->features().raised;
    active &= shard->features().active;
  }
  return !all_run || active == raised;
}

void Run::check_safety() {
  faults_over_ = true;
  mend_everything();
  world_.trace("world", "nothing fails any more");
  if (!until(world_.now() + kSecond)) return;
  for (const auto& client : clients_) client->drain();
  local_.draining = true;
  if (passing_) passing_->drain();
  if (operator_ && !wait_for(kRestMax, "nodes or groups did not follow the cluster's fsync policy",
                             [&] { return is_stillborn() || settings_apply(); })) {
    return;
  }
  const bool rested = wait_for(kRestMax, "the cluster did not come to rest", [&] {
    return is_stillborn() ||
           (replacements_ == 0 && features_settled() &&
            std::ranges::all_of(clients_, [](const auto& c) { return c->drained(); }) &&
            converged());
  });
  if (!rested) return;
  if (is_stillborn()) {
    world_.trace("world", "a node was lost before all had met");
    return stop_everything();
  }
  world_.trace("world", "at rest");
  // Nobody reads, so only scrubbing can find the damage.
  if (const std::string hit = decay_.still_in_use(nodes_);
      scenario_.scrub_ms != 0 && !hit.empty() &&
      !wait_for(kRestMax, "damage stays, perhaps in " + hit,
                [&] { return decay_.still_in_use(nodes_).empty(); })) {
    return;
  }
  const auto counts_right = [&] {
    return std::ranges::none_of(nodes_, [&](const auto& node) {
      return sound(*node) && std::ranges::any_of(node->shards(), counts_dead_batches);
    });
  };
  if (!wait_for(kRestMax, "a segment counts batches that no log has", counts_right)) return;
  if (scenario_.full_disks && !live_with_full_disks()) return;
  if (!marks_follow()) return;
  for (const auto& node : nodes_) {
    if (!sound(*node)) continue;
    WorkloadClient& reader = *clients_.front();
    reader.read_everything(node->id(), [this, &node](GroupId id) { return belongs_on(*node, id); });
    if (!wait_for(kRestMax, node->name() + " did not serve all that is committed",
                  [&] { return reader.read_everything_done() || !sound(*node); })) {
      return;
    }
    reader.stop_reading();
  }
  stop_everything();
}

bool Run::fill_logs() {
  Random random = world_.random_for("fill");
  clients_.front()->fill_logs(static_cast<std::uint32_t>(random.between(8'000, 30'000)));
  const auto most_are_full = [&] {
    return 2 * std::ranges::count_if(nodes_,
                                     [&](const auto& node) {
                                       return !sound(*node) ||
                                              std::ranges::all_of(node->shards(), is_full);
                                     }) >
           std::ssize(nodes_);
  };
  const Time end = world_.now() + 30 * kSecond;
  for (Time since = world_.now(); world_.now() < std::min(since + kSecond, end);) {
    if (!until(world_.now() + kLook)) return false;
    if (!most_are_full()) since = world_.now();
  }
  clients_.front()->fill_logs(0);
  return true;
}

bool Run::trim_some_and_kill_cleaners() {
  Random random = world_.random_for("cleaners");
  // One group of each shard stays. The first shard may depend on the others for space.
  const bool spares_first_shard = scenario_.shards > 1 && random.coin();
  const std::uint32_t end = random.coin() ? scenario_.groups : 2 * scenario_.shards;
  for (std::uint32_t g = scenario_.shards; g < end; ++g) {
    if (!spares_first_shard || g % scenario_.shards != 0) clients_.front()->trim_whole(GroupId(g));
  }
  const auto cleans = [](shard::Shard* shard) {
    return shard != nullptr && shard->commit().cleaning();
  };
  std::map<const Node*, unsigned> kills;
  for (const Time over = world_.now() + 3 * kSecond; world_.now() < over;) {
    if (!until(world_.now() + 2 * kMs)) return false;
    for (const auto& node : nodes_) {
      if (!sound(*node) || std::ranges::none_of(node->shards(), cleans)) continue;
      if (random.below(40) != 0 || ++kills[node.get()] > 3) continue;
      world_.trace(node->name(), "is killed while it cleans");
      node->kill();
      start(*node);
    }
  }
  return wait_for(kRestMax, "a node that was killed while it cleaned does not start (S36)", [&] {
    return std::ranges::all_of(
        kills, [&](const auto& each) { return each.first->final || sound(*each.first); });
  });
}

bool Run::live_with_full_disks() {
  const auto any_log = [&](auto&& wanted) {
    return std::ranges::any_of(nodes_, [&](const auto& node) {
      return sound(*node) && std::ranges::any_of(node->shards(), [&](shard::Shard* shard) {
               return shard != nullptr && wanted(shard->commit());
             });
    });
  };
  const auto lacks_reserve = [](storage::GroupCommit& commit) {
    return commit.log().empty_segments() < commit.log().options().reserve_segments;
  };
  if (!wait_for(kRestMax, "a node has no reserve", [&] { return !any_log(lacks_reserve); })) {
    return false;
  }
  // A quiet group's last entry may hold one segment more after a start.
  const std::uint64_t spare_pages =
      scenario_.shards * scenario_.segment_bytes / segments::kBlockBytes;
  Random random = world_.random_for("full disks");
  const bool one_by_one = random.coin();  // then the first ones lack much
  const bool has_small_segments = scenario_.reserve_segments == 0;
  if (!has_small_segments) {
    for (const auto& node : nodes_) {
      Disk& disk = *node->machine().disk;
      disk.capacity_pages = disk.pages_in_use() + random.between(spare_pages, 4 * spare_pages);
    }
    if (!fill_logs()) return false;
  }
  for (const auto& client : clients_) client->go_on();
  local_.draining = false;
  for (const auto& node : nodes_) {
    if (!has_small_segments) break;
    Disk& disk = *node->machine().disk;
    disk.capacity_pages = disk.pages_in_use() + spare_pages;
    if (one_by_one && !until(world_.now() + random.below(kSecond))) return false;
  }
  world_.trace("world", "every disk is full");
  for (const auto& node : nodes_) {
    if (!until(world_.now() + random.below(3 * kSecond))) return false;
    if (!sound(*node) || random.coin()) continue;
    node->kill();
    start(*node);
  }
  Node& refused = *nodes_[random.below(nodes_.size())];
  // A start would give up, so only a node that is up gets this fault.
  if (sound(refused)) refused.machine().disk->write_pages_max = random.below(2);
  for (const Time end = world_.now() + random.below(2 * kSecond); world_.now() < end;) {
    if (!until(world_.now() + kLook)) return false;
    const std::string& failure = refused.failure();
    if (!failure.starts_with("write of a chunk") || !failure.contains("No space")) continue;
    world_.report(refused.name() + " ended for want of space (S36): " + refused.failure());
    return false;
  }
  refused.machine().disk->write_pages_max = ~std::uint64_t{0};
  for (const auto& client : clients_) client->drain();
  local_.draining = true;
  if (!has_small_segments && !trim_some_and_kill_cleaners()) return false;
  const auto wastes_space = [&](const auto& node) {
    if (!sound(*node) || std::ranges::none_of(node->shards(), is_full)) return false;
    return std::ranges::any_of(node->shards(), [&](shard::Shard* shard) {
      // A damaged batch does not move, and its repair needs room.
      if (shard != nullptr && !shard->commit().obstacles().damage().empty()) return false;
      return shard != nullptr && keeps_half_dead_segment(shard->commit().log(), has_small_segments,
                                                         *node->machine().disk);
    });
  };
  if (!wait_for(kRestMax, "a full node keeps a segment that is half dead (S36)",
                [&] { return std::ranges::none_of(nodes_, wastes_space); })) {
    return false;
  }
  world_.trace("world", "logs are trimmed");
  const Time deadline = world_.now() + kRestMax;
  const auto is_served = [&] {
    return std::ranges::all_of(clients_, [](const auto& c) { return c->drained(); }) &&
           converged() && !any_log(lacks_reserve);
  };
  const auto leads_without_commit = [&](const auto& node) {
    for (std::uint32_t g = 0; g < scenario_.groups && sound(*node); ++g) {
      const group::Group* group = group_of(*node, GroupId(g));
      if (group == nullptr || group->raft.role() != raft::Role::kLeader) continue;
      const raft::Raft& raft = group->raft;
      if (!raft.log().has(raft.commit_index(), raft.term())) return true;
    }
    return false;
  };
  const Time trims_alone_until = world_.now() + kRestMax / 4;
  while (!is_served()) {
    if (world_.now() >= deadline) {
      world_.report("trims did not bring service back on full disks (S36): " + state_text());
      return false;
    }
    // After the loss of a node, the majority may need a follower that lags by more than it
    // can free. A leader that has restarted commits nothing then, and the operator has to free
    // space (docs/operating/deploy.md).
    if (!has_small_segments && world_.now() >= trims_alone_until &&
        std::ranges::any_of(nodes_, [](const auto& n) { return n->final; }) &&
        std::ranges::any_of(nodes_, leads_without_commit)) {
      for (const auto& node : nodes_) node->machine().disk->capacity_pages = ~std::uint64_t{0};
    }
    clients_.front()->trim_everything();
    if (!until(world_.now() + 2 * kSecond)) return false;
  }
  for (const auto& node : nodes_) node->machine().disk->capacity_pages = ~std::uint64_t{0};
  return true;
}

bool Run::marks_follow() {
  struct Rest {
    std::vector<std::uint64_t> positions;
    Time since = 0;
  };
  std::vector<Rest> rests(nodes_.size());
  const Node* late = nullptr;
  const bool ended = wait_for(kRestMax, "the logs did not come to rest", [&] {
    bool marked = true;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      const Node& node = *nodes_[i];
      if (auto now = positions(node); now != rests[i].positions) rests[i] = {now, world_.now()};
      if (!sound(node) || checks_.has_marks(node)) continue;
      marked = false;
      if (world_.now() > rests[i].since + kMarkMax) late = &node;
    }
    return marked || late != nullptr;
  });
  if (late == nullptr) return ended;
  world_.report(late->name() +
                " is idle and has not marked its newest entries (S29): " + state_text());
  return false;
}

std::vector<std::uint64_t> Run::positions(const Node& node) const {
  std::vector<std::uint64_t> all;
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    const group::Group* group = group_of(node, GroupId(g));
    if (group == nullptr) continue;
    const raft::Raft& raft = group->raft;
    for (const Index index : {raft.log().first_index(), raft.log().last_index(),
                              raft.durable_index(), raft.commit_index()}) {
      all.push_back(index.value());
    }
    all.push_back(raft.term().value());
  }
  return all;
}

bool Run::converged() const {
  for (const auto& node : nodes_) {
    if (node->final || node->replaced) continue;
    if (node->state() != Node::State::kUp) return false;
    for (const shard::Shard* shard : node->shards()) {
      if (shard != nullptr && shard->rejoins()) return false;
    }
    for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
      const GroupId id(g);
      if (scenario_.move_ms != 0 && !has_arrived(id)) return false;
      if (belongs_on(*node, id) ? !holds_all(*node, id) : group_of(*node, id) != nullptr)
        return false;
    }
  }
  return true;
}

bool Run::holds_all(const Node& node, GroupId id) const {
  const group::Group* group = group_of(node, id);
  const auto* committed = shadow_.last(id);
  return group != nullptr && committed != nullptr &&
         group->raft.commit_index() == committed->last() &&
         group->index.last_checksum() == committed->checksum;
}

const group::Group* Run::group_of(const Node& node, GroupId id) {
  if (node.state() != Node::State::kUp || node.shards().empty()) return nullptr;
  const shard::Shard* shard = node.shards()[id.value() % node.shards().size()];
  if (shard == nullptr) return nullptr;
  for (const auto& group : shard->groups().all()) {
    if (group->id == id) return group.get();
  }
  return nullptr;
}

void Run::stop_everything() {
  unattended_ = true;
  for (const auto& client : clients_) client->close();
  if (!wait_for(kStopMax, "a client did not close", [&] {
        return std::ranges::all_of(clients_, [](const auto& c) { return c->ended(); });
      })) {
    return;
  }
  for (const auto& node : nodes_) node->stop();
  if (!wait_for(kStopMax, "a node did not stop", [&] {
        return std::ranges::none_of(nodes_, [](const auto& n) { return n->has_process(); });
      })) {
    return;
  }
  for (const auto& node : nodes_) {
    if (node->machine().disk->files_open() != 0) {
      world_.report(node->name() + ": files are open though no process runs");
    }
  }
}

void Run::check_liveness() {
  faults_over_ = true;
  if (!is_founded()) {
    mend_everything();
    if (!wait_for(kRestMax, "the nodes did not found their cluster",
                  [this] { return is_founded() || is_stillborn(); })) {
      return;
    }
    if (!is_founded()) return stop_everything();
  }
  unattended_ = true;
  std::vector<Node*> quorum;
  Random random = world_.random_for("quorum");
  std::vector<Node*> candidates;
  for (const auto& node : nodes_) {
    if (!node->final && (scenario_.liars >> node->number() & 1) == 0) {
      candidates.push_back(node.get());
    }
  }
  random.shuffle(std::span(candidates));
  // Who lost power under a weak fsync policy elects nobody without all the others.
  std::ranges::stable_partition(candidates, [](const Node* n) { return !n->unproven(); });
  const std::size_t wanted = scenario_.nodes / 2 + 1;
  SLUICE_CHECK(candidates.size() >= wanted);
  quorum.assign(candidates.begin(), candidates.begin() + static_cast<std::ptrdiff_t>(wanted));
  const auto healthy = [&](std::size_t machine) {
    return machine >= nodes_.size() ||
           std::ranges::any_of(quorum, [&](const Node* n) { return n->number() == machine; });
  };
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    for (std::size_t j = 0; j < machines_.size(); ++j) {
      // Between clients and nodes all is well: a leader that the clients alone cannot reach is
      // no failure that an election could see.
      const bool client = i >= nodes_.size() || j >= nodes_.size();
      if (i != j && (client || (healthy(i) && healthy(j)))) mend_link(i, j);
    }
  }
  std::string names;
  for (const auto& node : nodes_) {
    Time& stalled = node->machine().disk_stalled_until;
    if (stalled > world_.now()) stalled = ~Time{0} / 2;  // for ever
  }
  for (Node* node : quorum) {
    mend(*node);
    names += " " + node->name();
  }
  world_.trace("world", "nothing fails any more between" + names);
  quorum_names_ = names;
  // Ten election time-outs (each drawn from [1, 2) times the least), and what it takes to start
  // and to catch up.
  const Time timeout = 2 * Time{scenario_.election_ms} * kMs;
  const Time longest = 10 * timeout + 20 * kSecond;
  const auto all_up = [&] {
    return std::ranges::all_of(quorum, [&](Node* n) {
      start(*n);
      return n->state() == Node::State::kUp;
    });
  };
  if (!wait_for(longest, "the nodes of a quorum did not start", all_up)) return;
  for (const auto& client : clients_) client->drain();
  local_.draining = true;
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) clients_.front()->probe(GroupId(g));
  const bool lives = wait_for(longest, "a healthy quorum did not commit", [&] {
    for (Node* n : quorum) start(*n);  // it may have been about to stop
    return clients_.front()->probes_left() == 0 &&
           std::ranges::all_of(quorum, [&](Node* n) { return caught_up(*n); });
  });
  if (!lives) return;
  // A node whose disk was full asks for space once a second, and may hand over until then.
  if (!until(world_.now() + 2 * timeout + 2 * kSecond)) return;
  std::vector<Checks::Leadership> leaders;
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    leaders.push_back(checks_.newest_leader(GroupId(g)));
  }
  std::vector<bool> overtaken;
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    overtaken.push_back(is_overtaken(GroupId(g), leaders[g].term));
  }
  const Time rested = world_.now() - timeout;  // a hand-over that began before may end now
  const std::uint64_t events_before = world_.events();
  if (!until(world_.now() + 20 * timeout)) return;
  const std::uint64_t ticks = 20 * timeout / (Time{scenario_.tick_ms} * kMs);
  std::uint64_t places = 0;
  for (const auto& node : nodes_) places += node->shard_count() + scenario_.groups;
  if (const std::uint64_t events = world_.events() - events_before;
      events > kRestEventsMax * ticks * places) {
    world_.report("a cluster at rest is busy: " + std::to_string(events) + " events in " +
                  std::to_string(ticks) + " ticks: " + state_text());
  }
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    const auto now = checks_.newest_leader(GroupId(g));
    // One outside of the quorum may lose its office to what still ails it.
    const bool was_healthy = std::ranges::find(quorum, leaders[g].node) != quorum.end();
    // What a client asked for may still have been on a slow link.
    const bool was_asked =
        scenario_.transfers && checks_.gave_away(GroupId(g), leaders[g].term, rested);
    if (now.term != leaders[g].term && was_healthy && !overtaken[g] && !was_asked &&
        !went_to_preferred_node(GroupId(g), leaders[g].term, now, quorum, rested)) {
      world_.report("group " + std::to_string(g) + " changed its leader from " +
                    leaders[g].node->name() + " to " + now.node->name() +
                    " though a quorum is healthy (S19 to S22)");
    }
  }
  live_without_outsiders(quorum, longest);
}

void Run::live_without_outsiders(const std::vector<Node*>& quorum, Time longest) {
  const auto unproven = [](const auto& node) { return node->unproven(); };
  if (std::ranges::any_of(nodes_, unproven)) return;  // it may be needed for an election
  for (const auto& node : nodes_) {
    if (std::ranges::find(quorum, node.get()) != quorum.end()) continue;
    node->machine().disk_stalled_until = ~Time{0} / 2;
  }
  world_.trace("world", "the disks of all others hang");
  const auto served = [&] {
    for (Node* node : quorum) start(*node);  // it may have been about to stop
    return clients_.front()->probes_left() == 0;
  };
  clients_.front()->probe(GroupId(0));
  if (!wait_for(longest, "a healthy quorum did not commit", served)) return;
  if (!until(world_.now() + 4 * Time{scenario_.election_ms} * kMs)) return;
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) clients_.front()->probe(GroupId(g));
  wait_for(longest, "a healthy quorum did not commit in a group that was quiet", served);
}

bool Run::went_to_preferred_node(GroupId group, Term term, const Checks::Leadership& now,
                                 const std::vector<Node*>& quorum, Time since) const {
  group::Members members;
  for (const auto& node : nodes_) members.voters.push_back(node->id());
  // The number that counts depends on who is reached.
  return std::ranges::any_of(nodes_, [&](const auto& node) {
    members.shards = node->shard_count();
    return went_to(group::preferred_node(group, members), group, term, now, quorum, since);
  });
}

bool Run::went_to(NodeId preferred, GroupId group, Term term, const Checks::Leadership& now,
                  const std::vector<Node*>& quorum, Time since) const {
  // It may need a second election, if somebody is in the next term already.
  if (now.node != nullptr && now.node->id() == preferred && checks_.gave_away(group, term, since)) {
    return true;
  }
  return std::ranges::any_of(nodes_, [&](const auto& node) {
    if (node->id() != preferred || !checks_.was_handed(group, term, *node)) return false;
    return now.term == term.next() || std::ranges::find(quorum, node.get()) == quorum.end();
  });
}

bool Run::is_overtaken(GroupId id, Term term) const {
  return std::ranges::any_of(nodes_, [&](const auto& node) {
    const group::Group* group = group_of(*node, id);
    return group != nullptr && group->raft.term() > term;
  });
}

bool Run::caught_up(const Node& node) {
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    const Node* leader = checks_.newest_leader(GroupId(g)).node;
    if (leader == nullptr) return false;
    const bool apart = is_apart(node, *leader) || is_apart(*leader, node);
    if (!apart && !holds_all(node, GroupId(g))) return false;
  }
  return node.state() == Node::State::kUp;
}

bool Run::is_apart(const Node& from, const Node& to) {
  const Link& way = network_.link(from.number(), to.number());
  return way.cuts > 0 || way.bytes_per_ms > 0 || way.flip > 0 ||
         way.latency > scenario_.election_ms * kMs / 4;
}

std::string Run::state_text() const {
  std::string text = quorum_names_.empty() ? "" : "healthy are" + quorum_names_ + ": ";
  for (const auto& node : nodes_) {
    static constexpr const char* kStates[] = {"down", "starting", "up", "failed"};
    text += node->name() + " " + (node->final ? "final " : "") +
            kStates[static_cast<std::size_t>(node->state())] + " " + node->failure();
    for (shard::Shard* shard : node->shards()) {
      if (shard == nullptr) continue;
      const segments::SegmentLog& log = shard->commit().log();
      text += " [" + std::to_string(log.empty_segments()) + " empty segments of " +
              std::to_string(log.options().reserve_segments) + ", " +
              std::to_string(log.space_use().retained_bytes / log.options().segment_bytes) +
              " in use from " + std::to_string(log.oldest_epoch().value()) + "]";
    }
    if (const Disk& disk = *node->machine().disk; disk.capacity_pages != ~std::uint64_t{0}) {
      text += " [" + std::to_string(disk.pages_in_use()) + " pages of " +
              std::to_string(disk.capacity_pages) + "]";
    }
    for (std::uint32_t g = 0; g < scenario_.groups && !node->shards().empty(); ++g) {
      const shard::Shard* shard = node->shards()[g % node->shards().size()];
      if (shard == nullptr) continue;
      for (const auto& group : shard->groups().all()) {
        if (group->id != GroupId(g)) continue;
        text += " [g" + std::to_string(g) + " term " + std::to_string(group->raft.term().value()) +
                " role " + std::to_string(static_cast<int>(group->raft.role())) + " first " +
                std::to_string(group->index.first_index().value()) + " last " +
                std::to_string(group->index.last_index().value()) + " durable " +
                std::to_string(group->raft.durable_index().value()) + " commit " +
                std::to_string(group->raft.commit_index().value()) + placement_text(group->raft) +
                "]";
      }
    }
    text += "; ";
  }
  for (const auto& client : clients_) text += client->pending_text() + "; ";
  return text;
}

}  // namespace sluice::sim
