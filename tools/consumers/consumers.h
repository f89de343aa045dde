// The consumers of a cluster, of all kinds.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/session/data_path.h"
#include "tools/client/link.h"
#include "tools/consumers/store.h"

namespace sluice::tools {

/// Reads the values of --offsets-group. Throws UsageError.
[[nodiscard]] std::vector<GroupId> offsets_groups_in(const std::vector<std::string>& values);

class Consumers {
 public:
  /// `cluster` has the data path session::data_path(), and `options` are its own. Calls throw
  /// Stopped after `is_stopping` has returned true. No `offsets_groups`: the default one. The
  /// metrics need no `with_kafka`: a listener reports its consumer groups itself.
  Consumers(admin::Cluster& cluster, const ClusterOptions& options,
            const std::vector<GroupId>& offsets_groups, std::function<bool()> is_stopping,
            bool with_kafka = false);
  Consumers(Link& link, const std::vector<GroupId>& offsets_groups, bool with_kafka = false)
      : Consumers(
            link.cluster(), link.options(), offsets_groups, [&link] { return link.stopped(); },
            with_kafka) {}
  /// Closes the cluster, because the stores have requests open.
  ~Consumers();

  /// Returns all consumers, by name and with their lag.
  [[nodiscard]] std::vector<ConsumerInfo> list();

  struct Found {
    ConsumerStore& store;
    std::optional<ConsumerInfo> info;  // without its lag
  };
  /// An unknown name belongs to the first store. Throws Failure if several stores have the name.
  [[nodiscard]] Found find(const std::string& name);

  [[nodiscard]] const std::vector<std::unique_ptr<ConsumerStore>>& stores() { return stores_; }

 private:
  admin::Cluster& cluster_;
  const std::function<bool()> is_stopping_;
  std::vector<std::unique_ptr<ConsumerStore>> stores_;
};

}  // namespace sluice::tools
