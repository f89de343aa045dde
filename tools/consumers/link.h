// The parts of a session on the caller's thread, with blocking calls.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <stop_token>
#include <utility>

#include "engine/session/calls.h"
#include "engine/session/history.h"
#include "tools/cli/errors.h"
#include "tools/client/link.h"
#include "tools/client/loop.h"

namespace sluice::tools {

class ClusterLink {
 public:
  /// Throws Failure or UsageError.
  explicit ClusterLink(const ClusterOptions& cluster, std::stop_token stop = {});
  ~ClusterLink() { close(); }
  ClusterLink(const ClusterLink&) = delete;
  ClusterLink& operator=(const ClusterLink&) = delete;

  [[nodiscard]] session::Calls& calls() { return calls_; }

  /// Calls `step` after each event, until it returns true. After a stop request it closes the link,
  /// and throws Stopped.
  void run(const std::function<bool()>& step);
  /// Calls `begin(i, done)` for each i below `count`, some at a time, and waits for all `done()`.
  void run_each(std::size_t count,
                const std::function<void(std::size_t, std::function<void()>)>& begin);

  /// These throw Failure.
  [[nodiscard]] session::Probe probe(GroupId group, Index index);
  [[nodiscard]] client::LogEndOutcome log_end(GroupId group, Index find_index = {});

  /// Gives each open request its outcome. Call it before their receivers are destroyed.
  void close();

 private:
  void on_tick(std::int32_t) {}

  session::Calls calls_;
  const std::stop_token stop_;
  io::Completion tick_{io::Completion::bind<&ClusterLink::on_tick>(this)};
};

}  // namespace sluice::tools
