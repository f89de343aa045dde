// The options with which a command reaches a directory or a bucket.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "tools/cli/option_set.h"
#include "tools/objects/store.h"

namespace sluice::tools::objects {

class StoreOptions {
 public:
  void declare(OptionSet& options);

  /// `location` is a path or s3://BUCKET/PREFIX. `is_stopped` ends the retries of requests. It
  /// touches no store yet. Throws UsageError.
  [[nodiscard]] std::unique_ptr<Store> open(const std::string& location, const OptionSet& options,
                                            std::function<bool()> is_stopped = {}) const;

  /// True if the user has given a key, or has declined one.
  [[nodiscard]] bool has_decided_on_key() const { return !key_file_.empty(); }

 private:
  [[nodiscard]] std::unique_ptr<Store> open_s3(const std::string& location,
                                               std::function<bool()> is_stopped) const;

  std::string key_file_, endpoint_, region_, credentials_file_, ca_file_;
  std::string timeout_ = "2m";
  bool uses_instance_role_ = false;
};

}  // namespace sluice::tools::objects
