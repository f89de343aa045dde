// Asks the cluster of a running node for as many groups as `sluice serve --groups` wants.
#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <thread>

#include "engine/notice.h"

namespace sluice::tools {

/// Several nodes may ask at the same time: `total` counts the groups of the cluster, so it gets
/// them once. Until a majority answers, the question is repeated, in a thread of its own.
class MoreGroups {
 public:
  /// `address`: where the running node listens.
  MoreGroups(std::string address, std::string cluster_name, std::string tls_dir,
             std::uint32_t total, std::function<void(const Notice&)> tell);
  /// Ends the questions. A change that was accepted goes on.
  ~MoreGroups();
  MoreGroups(const MoreGroups&) = delete;
  MoreGroups& operator=(const MoreGroups&) = delete;

 private:
  void run(const std::stop_token& stop);
  /// Returns true once the cluster has them, or will never have them.
  bool ask();

  const std::string address_, cluster_name_, tls_dir_;
  const std::uint32_t total_;
  const std::function<void(const Notice&)> tell_;
  std::jthread thread_;  // last: it uses the others
};

}  // namespace sluice::tools
