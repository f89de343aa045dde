// Finds out if a node that has left the cluster's connections may still have clients that wait for
// it. It works on a thread of its own.
//
// If the node's machine refuses a connection, the process has ended, and the kernel has closed the
// connections of its clients too. After any other outcome, nobody may have told them.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <thread>

#include "wire/ids.h"

namespace sluice::redis::sentinel {

/// Returns the address of a member's own port, or nothing if it was removed. Blocks. Throws Error.
using AddressOf = std::function<std::string(NodeId, std::function<bool()> is_stopping)>;

class SilenceCheck {
 public:
  /// The check's thread calls both.
  SilenceCheck(AddressOf address_of, std::function<void(NodeId, bool is_silent)> report);

  /// An outcome follows.
  void ask(NodeId node);

 private:
  void run(const std::stop_token& stop);
  [[nodiscard]] bool has_ended(NodeId node, const std::stop_token& stop) const;

  const AddressOf address_of_;
  const std::function<void(NodeId, bool)> report_;
  std::mutex mutex_;  // guards asked_
  std::condition_variable_any changed_;
  std::set<NodeId> asked_;
  std::jthread thread_;
};

}  // namespace sluice::redis::sentinel
