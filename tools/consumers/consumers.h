// The consumers of a cluster, of all kinds.
#pragma once

#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "tools/consumers/link.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// Reads the values of --offsets-group. Throws UsageError.
[[nodiscard]] std::vector<GroupId> offsets_groups_in(const std::vector<std::string>& values);

class Consumers {
 public:
  /// No `offsets_groups`: the default one. Throws as ClusterLink does. The metrics need no
  /// `with_kafka`: a listener reports its consumer groups itself.
  Consumers(const ClusterOptions& cluster, const std::vector<GroupId>& offsets_groups,
            std::stop_token stop = {}, bool with_kafka = false);
  ~Consumers() { link_.close(); }

  /// Returns all consumers, by name and with their lag.
  [[nodiscard]] std::vector<ConsumerInfo> list();

  struct Found {
    ConsumerStore& store;
    std::optional<ConsumerInfo> info;  // without its lag
  };
  /// An unknown name belongs to the first store. Throws Failure if several stores have the name.
  [[nodiscard]] Found find(const std::string& name);

  [[nodiscard]] const std::vector<std::unique_ptr<ConsumerStore>>& stores() { return stores_; }
  [[nodiscard]] ClusterLink& link() { return link_; }

 private:
  ClusterLink link_;
  std::vector<std::unique_ptr<ConsumerStore>> stores_;
};

}  // namespace sluice::tools
