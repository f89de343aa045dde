// The warnings about skipped parts of PEM files. Nodes, listeners and clients read such files on
// many threads, so the process has one receiver. Without one, the lines go to stderr.
#pragma once

#include <functional>
#include <string>

namespace sluice::tls {

/// Receives the warnings during its lifetime. At most one exists at a time.
class PemWarnings {
 public:
  /// Any thread may call `take`.
  explicit PemWarnings(std::function<void(const std::string& line)> take);
  ~PemWarnings();
  PemWarnings(const PemWarnings&) = delete;
  PemWarnings& operator=(const PemWarnings&) = delete;

  /// Passes `line` on, unless it is empty or the same as the last one about `subject`.
  static void tell(const std::string& subject, const std::string& line);
};

}  // namespace sluice::tls
