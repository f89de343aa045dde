// Writes a backup. A part counts when the manifest names it, and never changes then. The manifest
// is replaced as a whole. So a crash leaves only parts that it does not name, which a later run or
// expiry removes. README.md, "Buckets", has the rules that stand in for locks.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/backup/parts.h"

namespace sluice::tools::backup {

struct PartOptions {
  std::uint64_t part_bytes = 256u << 20;
  bool packs = false;  // records are compressed
  /// A bucket keeps the parts of expired runs for this long, because their readers hold no lock.
  std::uint64_t delete_delay_ns = 0;
  /// Between two manifests of one run in a bucket. Some stores take one write a second for a name.
  std::uint64_t manifest_pause_ns = 60'000'000'000;
  bool is_archive = false;  // the nodes write it. Each kind of writer refuses the other's store
  std::function<void(const Manifest&)> on_manifest{};  // it is published
};

/// After a run of an archive with so many bytes, the next one does not wait for its time.
inline constexpr std::uint64_t kBusyRunBytes = 16u << 20;

/// Returns a random number above 0.
[[nodiscard]] std::uint64_t new_ticket();

/// The parts that are on their way into a bucket.
class Uploads {
 public:
  /// Finishes the object on another thread. It waits while too many are under way.
  void add(std::unique_ptr<objects::Writer> object);
  /// Returns when all are durable. After a failure, each later call throws too.
  void wait() { wait_until_left(0); }

 private:
  void wait_until_left(std::size_t count);

  std::deque<std::shared_future<void>> running_;
};

/// Writes a part that no manifest names yet.
class PartWriter {
 public:
  /// It takes the next file number of `manifest`, which outlives it.
  PartWriter(Store& store, Manifest& manifest, bool packs);

  /// Returns the number of bytes that the part has gained.
  std::uint64_t add(const Record& record);
  [[nodiscard]] std::uint64_t size_bytes() const { return part_.size_bytes; }
  /// Appends the part to those of the manifest in memory. In a directory it is then durable and
  /// read back. For a bucket it goes to `uploads`.
  void finish(Uploads& uploads);

 private:
  void write();

  Store& store_;
  Manifest& manifest_;
  const bool packs_;
  Manifest::Part part_;
  std::unique_ptr<objects::Writer> object_;
  Bytes unwritten_;  // the end of the part: small records share a write
  std::vector<RecordPlace> contents_;
  std::vector<IndexItem> items_;  // of an archive
  std::uint64_t run_end_ns_ = 0;  // of the last record
};

class StoreWriter {
 public:
  /// Creates a directory if it is missing, and locks it. `store` outlives this.
  StoreWriter(Store& store, const PartOptions& options);

  /// Without a cluster in a new backup.
  [[nodiscard]] Manifest& manifest() { return manifest_; }
  /// It throws StoreFailure, as do add() and close_part().
  void write_manifest();
  /// Reads the indexes of an archive, and makes the damaged ones anew.
  void check_indexes();
  /// Writes a manifest that lacks parts of the present one, and notes since when it does.
  void replace_manifest(Manifest manifest);
  /// Precondition: manifest() describes the backup with this record, and with no later one.
  /// A kEnd also stores Manifest::torn and Manifest::is_checked for its run.
  void add(const Record& record);
  /// Keeps the records so far, also if the run does not end.
  void close_part();
  /// Deletes the parts that nobody can need. Returns false if a reader prevents it.
  bool delete_unnamed_parts() const;
  /// Lets the next run begin. Nothing may be written afterwards.
  void unlock() { lock_.reset(); }
  [[nodiscard]] std::uint64_t added_bytes() const { return added_bytes_; }
  [[nodiscard]] Store& store() const { return store_; }
  [[nodiscard]] const PartOptions& options() const { return options_; }
  void set_options(const PartOptions& options);

 private:
  /// Writes the marks of the torn groups. Returns `end` with their number.
  [[nodiscard]] Record add_verdict(Record end);
  void finish_part();
  [[nodiscard]] bool is_retained(const Manifest::Retired& part) const;

  Store& store_;
  PartOptions options_;
  objects::Lock lock_;
  Manifest manifest_;
  std::optional<PartWriter> part_;
  Uploads uploads_;
  std::vector<IndexItem> newest_items_;  // for write_index()
  bool has_new_parts_ = false;           // since the last manifest
  std::chrono::steady_clock::time_point published_ = std::chrono::steady_clock::now();
  std::uint64_t added_bytes_ = 0;
};

}  // namespace sluice::tools::backup
