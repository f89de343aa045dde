// An operator on a machine of its own, with the real client library.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/simulator/process.h"

namespace sluice::sim::states {

class Operator : private client::Events {
 public:
  using Done = std::function<void(const client::MembersOutcome&)>;

  Operator(World& world, Network& network, Machine& machine, const std::vector<std::string>& nodes);
  /// A client cannot be killed, so this runs the world until the client has closed.
  ~Operator() override;

  /// Makes a request whose outcome does not matter.
  void ask(std::function<void(client::Client&)> request);
  /// Repeats the request until it succeeds. One at a time.
  void change_members(const client::MembersOptions& change, Done done);

 private:
  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override;

  World& world_;
  std::vector<std::function<void(client::Client&)>> requests_;
  client::MembersOptions change_;
  Done done_;
  bool stopping_ = false;
  Process process_;
};

}  // namespace sluice::sim::states
