// Options of `sluice serve` that only the cluster can fulfil: more --groups, a founder's
// --zone, and a changed address.
#pragma once

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <thread>

#include "engine/config.h"
#include "engine/notice.h"
#include "tools/client/link.h"
#include "tools/commands/address_change.h"

namespace sluice::tools {

/// Until a majority answers, the questions are repeated, in a thread of its own.
class StartRequests {
 public:
  struct Wanted {
    /// It counts the groups of the cluster, so several nodes may ask at the same time. 0: no more.
    std::uint32_t groups = 0;
    NodeId node{};
    std::string zone{};     // for `node`, if that has none yet
    std::string address{};  // of `node`; empty: as the cluster knows it
  };

  /// `address`: where the running node listens.
  StartRequests(const std::string& address, const Config& config, Wanted wanted);
  /// Ends the questions. A change that was accepted goes on.
  ~StartRequests();
  StartRequests(const StartRequests&) = delete;
  StartRequests& operator=(const StartRequests&) = delete;

 private:
  void run(const std::stop_token& stop);
  /// Returns true once nothing is left to ask for.
  bool ask();
  void ask_for_groups(Link& link, const client::MembersOutcome& now);
  void ask_for_zone(Link& link, const client::MembersOutcome& now);

  const ClusterOptions cluster_;
  Wanted wanted_;  // what is done is taken out
  const std::function<void(const Notice&)> tell_;
  std::uint32_t zone_failures_ = 0, tries_ = 0;
  AddressChange address_change_;
  std::jthread thread_;  // last: it uses the others
};

}  // namespace sluice::tools
