// A member with --seeds that starts at another address tells its cluster.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "engine/config.h"
#include "engine/notice.h"
#include "tools/client/link.h"
#include "tools/node/directory.h"

namespace sluice::tools {

/// Before the start. Two processes with one directory could vote twice, so this throws Failure if
/// the node still answers at its former address.
void check_old_address(const Config& config, const DirectoryState& directory,
                       const std::string& address);

class AddressChange {
 public:
  AddressChange(NodeId node, std::string address, std::function<void(const Notice&)> tell)
      : node_(node), address_(std::move(address)), tell_(std::move(tell)) {}

  /// `own`: has only the address of this node, which runs. Returns true if nothing is left to do.
  /// Throws Failure.
  [[nodiscard]] bool announce(Link& own, const client::MembersOutcome& members);

 private:
  void tell_once(Notice::Level level, std::string text);

  const NodeId node_;
  const std::string address_;
  const std::function<void(const Notice&)> tell_;
  std::string told_;
};

}  // namespace sluice::tools
