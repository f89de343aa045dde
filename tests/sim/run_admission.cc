// Old copies and missing disks, with nodes that start again by themselves
// (engine/shard/ADMISSION.md).
#include <algorithm>
#include <optional>
#include <utility>

#include "tests/sim/durable_admission.h"
#include "tests/sim/run.h"
#include "wire/cluster_identity.h"

namespace sluice::sim {

bool Run::all_others_have_witnessed(
    Node& node, const std::function<bool(const storage::Incarnation&)>& is_wanted) {
  return std::ranges::all_of(nodes_, [&](const auto& other) {
    if (other.get() == &node) return true;
    const auto record = durable_admission(*other->machine().disk);
    return record && record->witnessed.contains(node.id()) &&
           is_wanted(record->witnessed.at(node.id()));
  });
}

bool Run::is_over_rollback(Node& node) {
  const auto has_caught_up = [](const shard::Shard* shard) {
    return shard != nullptr && !shard->rejoins();
  };
  if (!sound(node) || !std::ranges::all_of(node.shards(), has_caught_up)) return false;
  const std::uint64_t nonce = node.shards().front()->admission().announced().nonce;
  return all_others_have_witnessed(node, [&](const auto& seen) { return seen.nonce == nonce; });
}

void Run::roll_back(const Fault& fault) {
  Node& node = this->node(fault.a);
  const auto backup = backups_.find(&fault);
  if (faults_over_ || backup == backups_.end()) return;
  Disk copy(world_.random_for("copy"));
  copy.restore(*backup->second.disk);
  const storage::AdmissionRecord old = durable_admission(copy).value();
  const auto is_later = [&](const storage::Incarnation& seen) {
    return seen.count >= old.count_min &&
           (old.runs.empty() || seen.count > old.runs.back().last_count);
  };
  const bool is_safe = replacements_ == 0 &&
                       (rolled_back_ == nullptr || is_over_rollback(*rolled_back_)) &&
                       (scenario_.strict || all_others_have_witnessed(node, is_later));
  if (!is_safe) return world_.after(kLook / 4, [this, &fault] { roll_back(fault); });

  world_.trace("fault", node.name() + " starts from an old copy");
  node.power_off();
  node.machine().disk->restore(*backup->second.disk);
  node.has_had_old_copy = true;
  checks_.roll_back(node);
  rolled_back_ = &node;
  network_.power_on(node.number());
  start(node);
  if (fault.amount == 0 || fault.b >= nodes_.size()) return;
  Node& other = this->node(fault.b);
  other.kill();
  world_.after(fault.amount * kMs, [this, &other] {
    if (!faults_over_) start(other);  // their end starts all nodes, and the run may be over
  });
}

void Run::unmount(const Fault& fault) {
  if (replacements_ != 0 || !is_founded()) return;
  const std::uint64_t identity = nodes_.front()->shards().front()->admission().identity();
  if (identity == 0) return;
  for (const auto& each : nodes_) {
    Node& node = *each;
    node.next_config().cluster_identity = cluster_identity_text(identity);
    if ((fault.amount >> node.number() & 1) == 0) continue;
    node.power_off();
    const auto disk = node.machine().disk->backup();
    node.machine().disk->wipe();
    node.replaced = true;
    ++replacements_;
    network_.power_on(node.number());
    start(node);
    world_.after((fault.until - fault.at) / 2, [this, &node] { start(node); });
    world_.after(fault.until - fault.at, [this, &node, disk] {
      node.power_off();
      node.machine().disk->restore(*disk);
      node.replaced = false;
      --replacements_;
      network_.power_on(node.number());
      start(node);
    });
  }
}

}  // namespace sluice::sim
