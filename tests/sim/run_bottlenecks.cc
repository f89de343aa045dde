// Runs in which nothing fails, but the links or one disk are slow: who leads then.
#include "engine/shard/cluster/leadership.h"
#include "tests/sim/run.h"

namespace sluice::sim {

bool Run::start_clients_of_settled_cluster() {
  if (!wait_for(60 * kSecond, "the cluster did not begin", [this] { return converged(); }))
    return false;
  // The groups come to rest.
  if (!until(world_.now() + 4 * Time{scenario_.election_ms} * kMs)) return false;
  for (const auto& client : clients_) client->start();
  return true;
}

void Run::check_slow_links() {
  if (!start_clients_of_settled_cluster()) return;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    for_links_between({i}, [this](auto from, auto to) {
      network_.link(from, to).bytes_per_ms = scenario_.link_bytes_per_ms;
    });
  }
  const std::uint64_t elections = checks_.elections();
  if (!until(world_.now() + 40 * Time{scenario_.election_ms} * kMs)) return;
  if (checks_.elections() != elections) {
    return world_.report("slow links moved a leadership (S128): " + state_text());
  }
  check_safety();
}

void Run::check_slow_disk() {
  if (!start_clients_of_settled_cluster()) return;
  Node& slow = node(checks_.newest_leader(GroupId(0)).node->number());
  const auto times = slow.machine().times;
  (scenario_.slow_names ? slow.machine().times.name : slow.machine().times.durable_write) =
      Time{scenario_.slow_disk_ms} * kMs;
  const auto leads_nothing = [&] {
    for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
      if (checks_.newest_leader(GroupId(g)).node == &slow) return false;
    }
    return true;
  };
  if (!wait_for(10 * kSecond, "a node with a slow disk did not hand over", leads_nothing)) return;
  const Time end = world_.now() + 3 * shard::Leadership::kCalmSecondsMin * kSecond;
  while (world_.now() < end) {
    if (!until(world_.now() + kLook)) return;
    if (!leads_nothing())
      return world_.report("a node with a slow disk leads again: " + state_text());
  }
  slow.machine().times = times;
  check_safety();
}

}  // namespace sluice::sim
