// Copies the keys and leases of a running etcd, or of its snapshot, into a store that was never
// written.
#pragma once

#include <cstdint>
#include <functional>
#include <stdexcept>
#include <string>

#include "tools/listeners/etcd/import/grpc_client.h"
#include "tools/listeners/etcd/store/revisions.h"

namespace sluice::etcd {

struct ImportOptions {
  Endpoint from, to;
  std::string from_user, from_password;  // if the source has etcd's authentication
  /// The source must have no write for this long, and during the whole copy. A running
  /// kube-apiserver writes every 10 s.
  std::uint32_t quiet_ms = 15'000;
  std::uint32_t timeout_ms = 30'000;  // for each call, with its retries
  std::function<void(std::uint64_t keys, std::uint64_t total)> on_progress;
  std::function<void()> on_copied;  // Only the rest of `quiet_ms` remains.
  std::string from_snapshot;        // a file, for import_file()
  bool skips_hash_check = false;
  RevisionDigits revision_digits = RevisionDigits::kAuto;  // for import_file()
};

struct Imported {
  std::int64_t revision = 0;
  std::uint64_t keys = 0;
  std::uint64_t leases = 0;
};

struct ImportedFile : Imported {
  std::int64_t file_revision = 0;
  std::uint64_t user_count = 0;    // in the file; they are not copied
  std::uint64_t orphan_count = 0;  // keys whose lease the file lacks; they now have none
  std::string first_orphan{};
};

/// Its text is for people, and names the way out.
struct ImportError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// It replaces an unfinished import. After a failure, the store serves nothing until an import
/// completes or is aborted. Throws ImportError, or std::invalid_argument for a bad URL or file.
[[nodiscard]] Imported import_store(const ImportOptions& options);

/// The same for a file, and it raises the revision. A bad file leaves the store untouched.
/// Memory    The file is mapped. Each key takes its own size and about 100 bytes.
[[nodiscard]] ImportedFile import_file(const ImportOptions& options);

/// Discards an unfinished import, so that the store is empty and serves. It throws likewise.
void abort_import(const ImportOptions& options);

}  // namespace sluice::etcd
