#include "tools/bench/dialer.h"

#include <fmt/format.h>

#include <utility>

#include "tools/cli/errors.h"

namespace sluice::tools {
namespace {

constexpr std::size_t kDialingClientsMax = 16;
/// No log is this long, so the answer is small.
constexpr Index kBeyondEveryLog{1ull << 62};

}  // namespace

BenchDialer::BenchDialer(BenchClients& clients, std::size_t count, std::vector<NodeId> nodes,
                         std::uint32_t timeout_ms)
    : clients_(clients), count_(count), nodes_(std::move(nodes)), timeout_ms_(timeout_ms) {}

void BenchDialer::submit() {
  if (!problem_.empty()) throw Failure(problem_);
  for (; begun_ < count_ && begun_ < connected() + kDialingClientsMax; ++begun_) {
    client::Client& client = clients_[begun_];
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      client.read(begun_ * nodes_.size() + i, {.from = kBeyondEveryLog,
                                               .timeout_ms = timeout_ms_,
                                               .node = nodes_[i],
                                               .level = client::ReadLevel::kCommitted});
    }
    client.flush();
  }
}

void BenchDialer::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  // A node that is still starting, or has no copy of the group, answers kNotLeader.
  if (outcome.code == Errc::kOk || outcome.code == Errc::kNotLeader) {
    ++answered_;
  } else if (problem_.empty()) {
    const std::string_view refusal = clients_[tag / nodes_.size()].last_refusal();
    problem_ =
        fmt::format("a client cannot connect to node {}: {}", nodes_[tag % nodes_.size()].value(),
                    refusal.empty() ? admin::explain(outcome.code) : std::string(refusal));
  }
}

}  // namespace sluice::tools
