// The file of `etcdctl snapshot save`: a database of bbolt, and then its SHA-256. No IO is done
// here.
//
//   bucket   key                                          value
//   key      a revision; with 't' after it, a deletion    mvccpb.KeyValue
//   lease    the id                                       fields 1 (the id) and 2 (the TTL)
//   meta     scheduledCompactRev, finishedCompactRev      a revision
//
// A revision is its number, '_', and the place within it. Numbers have 8 bytes, big endian.
//
// A file of Sluice has nothing in the bucket `members`, and a file of etcd always has.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "tools/listeners/etcd/snapshot/bolt_reader.h"
#include "tools/listeners/etcd/snapshot/bolt_writer.h"
#include "tools/listeners/etcd/store/leases.h"
#include "tools/listeners/etcd/store/view.h"

namespace sluice::etcd {

inline constexpr std::size_t kFileHashBytes = 32;

/// Writes the keys with their history, and the leases, so that etcd 3.4 and later read them. The
/// last call of `output` has only the hash, which `remaining_bytes` never counts.
/// Memory    16 bytes for each key as of the last compaction, 32 for each lease, and a few pages.
void write_etcd_file(const View& view, const Leases::Frozen& leases, const bolt::Output& output);

/// The newest state in a file.
struct EtcdFile {
  Revision revision = 1;
  std::map<std::string, std::string_view> keys;  // to a valid mvccpb.KeyValue in the file
  std::map<LeaseId, std::int64_t> lease_ttls_s;
  std::uint64_t user_count = 0;
};

/// Takes any bytes. Throws bolt::BadFile.
[[nodiscard]] EtcdFile read_etcd_file(std::string_view file, bool checks_hash);

}  // namespace sluice::etcd
