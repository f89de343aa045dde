// What `sluice copy` reports about its progress: a line now and then, and metrics. The copy's
// thread writes the figures, and that of the HTTP server reads them too.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace sluice::tools {

class CopyFigures {
 public:
  struct Lag {
    std::optional<std::uint64_t> entries;      // empty: not known
    std::optional<std::uint64_t> complete_ns;  // of monotonic_ns(): the copy has all that is older
    std::uint64_t groups_failed = 0;
  };

  void add_copied(std::uint64_t entries) { copied_ += entries; }
  void set_lag(const Lag& lag);
  void set_protections_failed(std::size_t count) { protections_failed_ = count; }

  [[nodiscard]] std::string line() const;
  /// In the text format of Prometheus.
  [[nodiscard]] std::string metrics() const;

 private:
  [[nodiscard]] double lag_entries() const;
  [[nodiscard]] double lag_seconds() const;

  std::atomic<std::uint64_t> copied_ = 0, lag_entries_ = 0, groups_failed_ = 0;
  std::atomic<std::uint64_t> protections_failed_ = 0;
  std::atomic<bool> knows_entries_ = false, knows_seconds_ = false;
  std::atomic<std::uint64_t> complete_ns_ = 0;  // modulo 2^64
};

}  // namespace sluice::tools
