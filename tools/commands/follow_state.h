// The file of `sluice follow --checkpoints`: {"acme/orders": [index, term, sequence], ...}.
#pragma once

#include <map>
#include <string>

#include "engine/client/client.h"

namespace sluice::tools {

class FollowState {
 public:
  /// Without a path it keeps nothing. A missing file is an empty one. Throws Failure.
  explicit FollowState(std::string path);

  [[nodiscard]] const std::map<std::string, client::Checkpoint>& checkpoints() const {
    return checkpoints_;
  }
  void set(const std::string& name, const client::Checkpoint& checkpoint) {
    if (!path_.empty()) checkpoints_[name] = checkpoint;
  }
  void erase(const std::string& name) { checkpoints_.erase(name); }
  /// Replaces the file durably. Throws Failure.
  void save() const;

 private:
  std::string path_;
  std::map<std::string, client::Checkpoint> checkpoints_;
};

}  // namespace sluice::tools
