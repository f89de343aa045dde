// The identity of a directory in which version 3 may write (segments/README.md, "Version 3"). It is
// one of version 2 with more behind it, and older programs refuse it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "engine/storage/identity.h"
#include "wire/feature_set.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::storage {

struct NodeRecord {
  DirectoryIdentity identity;  // `shards`: how many streams take records
  std::uint64_t counter = 0;   // grows with each change; 0: an identity of an older version
  std::uint64_t origin = 0;    // random id of the cluster; 0: none
  Term term_ceiling = {};      // not used
  FeatureState features = {};
  bool operator==(const NodeRecord&) const = default;
};

/// `out` is kIdentityBytes long. Precondition: counter > 0.
void encode_node_record(const NodeRecord& record, std::span<std::byte> out);
/// Reads older identities too. Errors  those of decode_identity().
[[nodiscard]] Result<NodeRecord> decode_node_record(std::span<const std::byte> bytes);

/// What two copies say together: that with the higher counter. Nothing may depend on a change
/// before both copies have it, so the older one is right, too, if the newer is lost. Errors  that
/// of the first copy if neither is valid; kDamaged: they contradict each other.
[[nodiscard]] Result<NodeRecord> newer_node_record(const Result<NodeRecord>& a,
                                                   const Result<NodeRecord>& b);

}  // namespace sluice::storage
