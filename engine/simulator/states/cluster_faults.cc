// Cluster: the faults. Each one ends within a second.
#include <algorithm>
#include <limits>

#include "engine/simulator/states/cluster.h"

namespace sluice::sim::states {

void Cluster::next_fault() {
  if (setting_.calm) return;
  world_.after(random_.below(400 * kMs), [this] { next_fault(); });
  Member& member = members_[random_.below(size_)];
  const Time time = random_.below(800 * kMs);
  const std::function<void()> faults[] = {
      [&] { crash(member, /*loses_power=*/random_.coin()); },
      [&] {
        if (!weak_ && random_.coin()) return;
        for (Member& each : members_) crash(each, /*loses_power=*/true);
      },
      [&] { member.stops = true; },
      [&] { member.application.stop(); },
      [&] {
        member.node.pause();
        world_.after(time, [&member] { member.node.resume(); });
      },
      [&] { isolate(member, time); },
      [&] {
        for (const SocketRef& socket : network_.sockets()) {
          if (socket->machine == member.node.number()) network_.reset(socket, /*both=*/true);
        }
      },
      [&] { fill_disk(member, time); },
      [&] { harm_disk(member); },
      [&] { operate(); },
  };
  random_.pick(faults)();
}

void Cluster::crash(Member& member, bool loses_power) {
  if (setting_.calm || !member.node.has_process()) return;
  ++setting_.counts["crashes"];
  member.down_until = std::max(member.down_until, world_.now() + random_.below(400 * kMs));
  if (!loses_power) return member.node.kill();
  member.node.power_off();
  member.application.lose_power();
  if (!weak_) return;
  ++history_.losses;
  history_.acknowledged = {};
}

/// The last steps of a snapshot take a few milliseconds. Over the seeds, a crash hits each of them.
void Cluster::crash_soon(Member& member) {
  if (random_.below(12) != 0) return;
  world_.after(random_.below(random_.pick({4 * kMs, 30 * kMs})),
               [this, &member] { crash(member, /*loses_power=*/random_.coin()); });
}

void Cluster::isolate(Member& member, Time time) {
  const std::size_t one = member.node.number();
  const auto ways = random_.between(1, 3);
  world_.trace(member.node.name(), "is cut off");
  const auto cut = [&](std::size_t from, std::size_t to) {
    network_.cut(from, to);
    world_.after(time, [this, from, to] { network_.mend(from, to); });
  };
  for (std::size_t other = 0; other < size_; ++other) {
    if (other != one && (ways & 1) != 0) cut(one, other);
    if (other != one && (ways & 2) != 0) cut(other, one);
  }
}

void Cluster::fill_disk(Member& member, Time time) {
  Disk& disk = *member.node.machine().disk;
  world_.trace(member.node.name(), "has a full disk");
  disk.capacity_pages = disk.pages_in_use();
  world_.after(time, [&disk] { disk.capacity_pages = std::numeric_limits<std::uint64_t>::max(); });
}

/// Snapshots rot on one node, or one node loses its disk and is replaced.
void Cluster::harm_disk(Member& member) {
  using Change = client::MembersOptions::Change;
  if (history_.commands().empty()) return;
  look_at_disks();
  if (harm_ == Harm::kRot) {
    Member& last = members_.back();
    crash(last, /*loses_power=*/false);
    world_.trace(last.node.name(), last.node.machine().disk->rot(".snapshot").value_or("no rot"));
  }
  const auto takes_part = [](Member& each) {
    return each.node.state() == Node::State::kUp &&
           std::ranges::all_of(each.node.shards(), [](auto* s) { return s && s->takes_part(); });
  };
  if (harm_ != Harm::kLoss || !std::ranges::all_of(members_, takes_part)) return;
  harm_ = Harm::kNone;
  replaces_ = true;
  ++setting_.counts["lost disks"];
  world_.trace(member.node.name(), "loses its disk");
  member.node.power_off();
  member.node.machine().disk->wipe();
  member.application.lose_disk();
  member.down_until = std::numeric_limits<Time>::max();
  operator_->change_members(
      {.change = Change::kJoin, .address = member.node.config().listen, .token = 1},
      [this, &member](const client::MembersOutcome& joined) {
        newcomer_ = joined.node;
        operator_->change_members(
            {.change = Change::kReplace, .node = member.node.id(), .by = newcomer_},
            [](const client::MembersOutcome&) {});
        member.node.join_as(newcomer_, joined.catalogue);
        member.down_until = 0;
      });
}

/// Asks for more than the snapshots allow, or moves the leadership.
void Cluster::operate() {
  // Before its first mark is durable, a group is an ordinary one.
  if (history_.commands().empty() || (weak_ && !trimmed_)) return;
  const Index first = history_.commands().rbegin()->first;
  operator_->ask([group = setting_.group, first, what = random_.below(3)](client::Client& client) {
    if (what == 0) client.trim(0, group, first, /*timeout_ms=*/500);
    if (what == 1)
      client.set_retention(0, {.group = group, .retention = {.bytes = 256}, .timeout_ms = 500});
    if (what == 2) client.transfer_leadership(0, {.group = group, .timeout_ms = 500});
  });
}

}  // namespace sluice::sim::states
