// The file `admission` of a data directory: the facts by which the cluster admits this node, and by
// which this node admits the others (engine/shard/ADMISSION.md). Versions before 0.4.0 ignore it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "wire/ids.h"

namespace sluice::storage {

inline constexpr const char* kAdmissionFileName = "admission";

/// A point in the history of a data directory. A copy that was made earlier does not have it.
struct Incarnation {
  std::uint64_t count = 0;      // rises; at least the clock, in ms since 1970. 0: none
  std::uint64_t nonce = 0;      // of the run
  std::uint64_t directory = 0;  // a checksum of the directory's id
  bool operator==(const Incarnation&) const = default;
};

struct AdmissionRecord {
  /// Consecutive incarnations with one nonce. Each process begins a new run.
  struct Run {
    std::uint64_t nonce = 0;
    std::uint64_t last_count = 0;
    bool operator==(const Run&) const = default;
  };
  static constexpr std::size_t kRunsMax = 256;
  /// `founded_ms` of a directory that an older version has made.
  static constexpr std::uint64_t kLongAgo = 1;

  std::uint64_t identity = 0;    // of the cluster; 0: not known yet
  std::uint64_t founded_ms = 0;  // since 1970; 0: not known yet
  bool founds = false;           // the directory was made with --peer, or by a restore
  bool rolled_back = false;      // the directory is an old copy, and has not caught up yet
  bool may_have_lost = false;    // it took part as an old copy, before a witness told it
  std::uint64_t count_min = 0;   // incarnations below it are not judged any more
  std::vector<Run> runs{};       // the oldest first
  std::map<NodeId, Incarnation> witnessed{};  // the newest one that each peer has announced

  bool operator==(const AdmissionRecord&) const = default;
};

[[nodiscard]] std::vector<std::byte> encode_admission(const AdmissionRecord& record);
/// nullopt: it is damaged.
[[nodiscard]] std::optional<AdmissionRecord> decode_admission(std::span<const std::byte> bytes);

/// Blocks. Without the file, the directory is one of an older version. nullopt: it is damaged.
[[nodiscard]] std::optional<AdmissionRecord> read_admission(io::Io& io,
                                                            const std::string& data_dir);
/// Blocks until it is durable. Returns 0 or -errno.
[[nodiscard]] std::int32_t write_admission(io::Io& io, const std::string& data_dir,
                                           const AdmissionRecord& record);

[[nodiscard]] inline std::uint64_t wall_ms(io::Io& io) { return io.wall_ns() / 1'000'000; }

}  // namespace sluice::storage
