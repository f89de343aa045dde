// What `sluice redis` reads from its log, from its Redis, from redis.conf, and at Sentinel's port.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "tests/wire/bytes.h"

namespace sluice::fuzz {

/// Entries, each after its size in one byte. The ledger must survive a snapshot after them.
void redis_entries(std::span<const std::byte> bytes);
std::vector<test::Bytes> redis_entries_seeds();
/// The digest must not depend on how the bytes arrive, and the copy must have them all.
void redis_rdb(std::span<const std::byte> bytes);
std::vector<test::Bytes> redis_rdb_seeds();
/// Also the ends of commands and replies, which must not depend on how the bytes arrive.
void redis_reply(std::span<const std::byte> bytes);
std::vector<test::Bytes> redis_reply_seeds();
/// The replies must not depend on how the bytes arrive.
void redis_sentinel(std::span<const std::byte> bytes);
std::vector<test::Bytes> redis_sentinel_seeds();
void redis_settings(std::span<const std::byte> bytes);
std::vector<test::Bytes> redis_settings_seeds();
void redis_snapshot(std::span<const std::byte> bytes);
std::vector<test::Bytes> redis_snapshot_seeds();

}  // namespace sluice::fuzz
