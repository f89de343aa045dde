// What the store of `sluice etcd` reads from its log and its snapshots.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "tests/wire/bytes.h"

namespace sluice::fuzz {

/// Commands, each after one byte with its size. The resulting state must survive a snapshot.
void etcd_commands(std::span<const std::byte> bytes);
std::vector<test::Bytes> etcd_commands_seeds();
/// A snapshot that is accepted must give a store that works.
void etcd_snapshot(std::span<const std::byte> bytes);
std::vector<test::Bytes> etcd_snapshot_seeds();

}  // namespace sluice::fuzz
