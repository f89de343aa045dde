// Cluster: versions, digests and log ids. A machine that uses none of them gets no event from here.
#include <algorithm>
#include <string>
#include <utility>

#include "engine/simulator/states/cluster.h"

namespace sluice::sim::states {

bool Cluster::all_replicas(const std::function<bool(const ReplicaStatus&)>& holds) {
  return std::ranges::all_of(members_, [&](const Member& member) {
    if (!member.has_replica) return true;
    const replica::Runner* const runner = member.application.runner();
    if (runner == nullptr) return false;
    const ReplicaStatus status = runner->status();
    return status.phase == ReplicaStatus::Phase::kRunning && holds(status);
  });
}

bool Cluster::restart_as(Member& member, const Variant& variant) {
  member.application.variant = variant;
  member.application.stop();
  return await("the restart of a replica",
               [this] { return all_replicas([](const auto&) { return true; }); });
}

// --- versions ----------------------------------------------------------------------------------

/// Upgrades a node. Some are downgraded, also when that is too late.
void Cluster::next_release() {
  world_.after(random_.below(1500 * kMs / size_), [this] {
    if (setting_.calm) return;
    Member& member = members_[random_.below(size_)];
    const std::uint32_t version = setting_.model.version - (random_.below(6) == 0 ? 1 : 0);
    if (std::exchange(member.application.variant.version, version) != version) {
      world_.trace(member.node.name(), "gets version " + std::to_string(version));
      member.application.stop();
    }
    next_release();
  });
}

void Cluster::check_activation(std::uint32_t version) {
  for (const Member& member : members_) {
    if (!member.has_replica || member.application.started_version_max >= version) continue;
    world_.report("version " + std::to_string(version) + " becomes active before " +
                  member.node.name() + " has it");
  }
}

bool Cluster::await_newest_version() {
  const std::uint32_t version = setting_.model.version;
  if (version == 0) return true;
  for (Member& member : members_) {
    member.application.variant.version = version;
    if (member.application.started_version != version) member.application.stop();
  }
  return await("the newest version", [&] {
    return all_replicas(
        [&](const ReplicaStatus& status) { return status.active_version == version; });
  });
}

// --- digests -----------------------------------------------------------------------------------

void Cluster::check_digests(Member& member) {
  const replica::Runner* const runner = member.application.runner();
  if (runner == nullptr || expects_difference_) return;
  if (const Index index = runner->status().differs_index; index != Index{}) {
    world_.report(member.node.name() + ": another replica has another digest" + at_index(index) +
                  ": is the machine deterministic?");
  }
}

/// The first replica gets a wrong digest. The others must report it, and it must stop if they are a
/// majority. Its next start must end the report, without a call of snapshot().
bool Cluster::check_wrong_digest() {
  const auto other =
      std::ranges::find(members_.begin() + 1, members_.end(), true, &Member::has_replica);
  if (!setting_.has_digests || other == members_.end()) return true;
  const auto others = std::ranges::count(other, members_.end(), true, &Member::has_replica);
  const bool must_stop = 2 * others > std::ssize(members_);
  Member& wrong = members_.front();
  std::uint64_t stops = wrong.application.due_stops;
  const auto has_stopped = [&] { return wrong.application.due_stops != stops; };
  // A replica that began with a fetched snapshot shows its digests only to the source, until all
  // voters agree with it. A node counts as one without a replica after 20 election time-outs.
  if (others + 1 < std::ssize(members_))
    world_.run_for(25 * Time{wrong.node.config().election_timeout_ms} * kMs);
  expects_difference_ = true;
  // With a snapshot for the newest mark, the replica takes none at its start.
  if (!await_snapshot("a snapshot before the wrong digest")) return false;
  if (!restart_as(wrong, {.version = setting_.model.version, .has_wrong_digest = true}))
    return false;

  replica::Runner& witness = *other->application.runner();
  auto snapshot = witness.requests().snapshot();
  bool is_reported = false;
  Time repeat_at = world_.now() + kSecond / 2;
  std::optional<Time> second_try_at = world_.now() + 10 * kSecond;
  const bool is_found = await("the report of a wrong digest", [&] {
    is_reported |= witness.status().differs_index != Index{};
    if (is_reported && (has_stopped() || !must_stop)) return true;
    // A replica that began with a fetched snapshot can stop before the witness gets its digests.
    // Its successor has agreed with all voters by now.
    if (has_stopped() && second_try_at && world_.now() > *second_try_at) {
      second_try_at.reset();
      stops = wrong.application.due_stops;
      wrong.application.variant.has_wrong_digest = true;
      wrong.application.stop();
    }
    // A replica can be late for a snapshot.
    if (!snapshot.ready()) repeat_at = world_.now() + kSecond / 2;
    if (world_.now() > repeat_at) snapshot = witness.requests().snapshot();
    return false;
  });
  if (!is_found) return false;
  if (!must_stop) {
    world_.run_for(kSecond / 2);
    if (has_stopped()) world_.report("a minority stops a replica");
    if (!restart_as(wrong, {.version = setting_.model.version})) return false;
  }
  const bool has_ended = await("the end of the difference", [this] {
    return all_replicas(
        [](const ReplicaStatus& status) { return status.differs_index == Index{}; });
  });
  expects_difference_ = false;
  return has_ended;
}

// --- log ids -----------------------------------------------------------------------------------

bool Cluster::check_foreign_store() {
  Member& member = members_.front();
  // A node that has joined cannot know that the cluster was not restored from the other one.
  if (!setting_.has_log_id || member.node.id() == newcomer_) return true;
  const std::uint64_t stops = member.application.due_stops;
  if (!restart_as(member, {.version = setting_.model.version, .has_foreign_store = true}))
    return false;
  if (member.application.due_stops == stops)
    world_.report("the state of another cluster is continued");
  return world_.violation().empty();
}

}  // namespace sluice::sim::states
