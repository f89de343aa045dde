// The keys that sign requests to S3 (docs/operating/s3.md, "Credentials").
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "tools/objects/http.h"
#include "tools/objects/store.h"

namespace sluice::tools::objects {

struct AccessKeys {
  std::string id, secret, token;
  std::optional<std::chrono::sys_seconds> expiry{};
};

/// A service for keys has failed in a way that may pass.
struct KeysDelayed : StoreFailure {
  using StoreFailure::StoreFailure;
};

/// It uses the first source that is configured, and never another one after a failure: that one
/// could belong to another account. Several threads may use it at once.
class Credentials {
 public:
  struct Options {
    std::string file{};
    bool uses_instance_role = false;
    std::string region{};
  };

  /// `http` outlives it. Throws UsageError if no source is configured.
  Credentials(const Options& options, Http& http);

  /// For messages.
  [[nodiscard]] const std::string& source() const { return source_; }
  /// Renews temporary keys after half of their life. Throws StoreFailure.
  [[nodiscard]] AccessKeys get();
  /// The store has called them expired.
  void forget();

 private:
  std::string source_;
  std::function<AccessKeys()> fetch_;
  std::mutex mutex_;
  std::optional<AccessKeys> temporary_;
  std::chrono::system_clock::time_point renewal_;
};

/// Throws UsageError unless `url` is safe for secrets. `origin` names where it comes from.
void require_private(const std::string& url, const std::string& origin);

/// Returns the domain of Amazon's services in a region.
[[nodiscard]] std::string amazon_domain(const std::string& region);

}  // namespace sluice::tools::objects
