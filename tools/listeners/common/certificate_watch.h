// Reloads the certificates of a port when their files change.
#pragma once

#include <chrono>
#include <expected>
#include <functional>
#include <string>
#include <vector>

#include "engine/tls/reloads.h"

namespace sluice::listeners {

class CertificateWatch {
 public:
  /// Reads the files and puts them into use, or returns one line that says why it cannot.
  using Load = std::function<std::expected<void, std::string>()>;
  struct News {
    bool has_loaded = false;
    bool has_other_problem = false;
  };

  /// A path may be empty, and a file may be missing.
  CertificateWatch(std::vector<std::string> paths, Load load);

  /// Loads the files for the first time.
  [[nodiscard]] std::expected<void, std::string> start();
  /// Loads them again if they have changed, or if the last attempt has failed. A port may call this
  /// for each connection, so files with a known problem get only two attempts a second.
  News check();
  /// Returns why the old certificates stay in use, or nothing.
  [[nodiscard]] const std::string& problem() const { return reloads_.problem(); }

 private:
  [[nodiscard]] std::expected<bool, std::string> load_if_changed();

  const std::vector<std::string> paths_;
  const Load load_;
  std::string stamps_;  // of the files, just before the last attempt
  std::chrono::steady_clock::time_point retry_at_;
  tls::Reloads reloads_;
};

}  // namespace sluice::listeners
