// Measures durable writes on a disk: each way of writing at each depth.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/histogram.h"

namespace sluice::tools {

/// A way to make bytes durable.
enum class WritePath : std::uint8_t {
  kDirectZeroed,     // O_DIRECT with RWF_DSYNC over zeros that were written before: what nodes do
  kDirectAllocated,  // the same into blocks that fallocate() gave and nobody wrote
  kBuffered,         // through the page cache, then fdatasync()
};
[[nodiscard]] std::string_view path_name(WritePath path);

struct ProbeCase {
  WritePath path = WritePath::kDirectZeroed;
  std::uint32_t depth = 1;  // writes under way at any time
  std::uint32_t bytes = 4096;
  bool operator==(const ProbeCase&) const = default;
};

/// All that is worth asking: each path at the depths 1 to 4 with 4 KiB, and what nodes do with
/// 128 KiB, as a group commit under load has.
[[nodiscard]] std::vector<ProbeCase> probe_cases();

struct ProbeResult {
  ProbeCase asked;
  Histogram latency_ns;  // of one durable write
  double seconds = 0;
  std::string problem;  // why there is no figure ("O_DIRECT is not possible here")

  [[nodiscard]] double writes_per_s() const {
    return seconds > 0 ? static_cast<double>(latency_ns.count()) / seconds : 0;
  }
};

/// Writes to a file of its own in `directory`, which is removed at the end.
class DiskProbe {
 public:
  /// Throws Failure (cannot write there).
  explicit DiskProbe(const std::string& directory);
  ~DiskProbe();
  DiskProbe(const DiskProbe&) = delete;
  DiskProbe& operator=(const DiskProbe&) = delete;

  /// Takes `seconds` and what the file needs to be made. Ends early if `stopped` says so.
  [[nodiscard]] ProbeResult run(const ProbeCase& asked, double seconds,
                                const std::function<bool()>& stopped);

 private:
  [[nodiscard]] std::string make_file(WritePath path);

  std::string path_;
  bool zeroed_ = false;  // the file is whole and full of written bytes
};

}  // namespace sluice::tools
