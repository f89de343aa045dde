#include "tests/sim/feature_checks.h"

#include "engine/storage/identity_version_3.h"

namespace sluice::sim {
namespace {

bool has_raised(Node& node, const char* copy) {
  const Disk& disk = *node.machine().disk;
  const std::string path = node.config().data_dir + copy;
  const auto record = storage::decode_node_record(disk.peek(path, 0, storage::kIdentityBytes));
  return disk.has_lied() || (record && record->features.raised == kFeatures &&
                             disk.is_durable(path, 0, storage::kIdentityBytes));
}

}  // namespace

std::string FeatureChecks::on_step(Node& node, const shard::Shard& shard,
                                   std::span<Node* const> all) {
  const FeatureState features = shard.features();
  if (features.raised != kFloor && raised_.insert(node.id()).second) {
    if (!has_raised(node, "/identity.a") || !has_raised(node, "/identity.b"))
      return "counts features as raised that a copy of its identity lacks";
  }
  if (features.active != kFloor && !active_) {
    active_ = true;
    for (const Node* other : all) {
      const bool is_founder = other->id().value() <= all.size();
      if (is_founder && !raised_.contains(other->id()))
        return "uses features that " + other->name() + " has not raised";
    }
  }
  return {};
}

}  // namespace sluice::sim
