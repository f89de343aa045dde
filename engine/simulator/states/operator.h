// An operator on a machine of its own, with the real client library.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "engine/admin/cluster.h"
#include "engine/simulator/process.h"

namespace sluice::sim::states {

class Operator {
 public:
  using Done = std::function<void(const client::MembersOutcome&)>;

  Operator(World& world, Network& network, Machine& machine, const std::vector<std::string>& nodes);
  /// A client cannot be killed, so this runs the world until the client has closed.
  ~Operator();

  /// Makes a request whose outcome does not matter.
  void ask(std::function<void(client::Client&)> request);
  /// Repeats the request until it succeeds. One at a time.
  void change_members(const client::MembersOptions& change, Done done);

 private:
  admin::Task<> try_change(admin::Cluster& cluster, client::MembersOptions change, Done done);

  World& world_;
  std::vector<std::function<void(admin::Cluster&)>> requests_;
  std::vector<admin::Task<>> tries_;
  bool stopping_ = false;
  Process process_;
};

}  // namespace sluice::sim::states
