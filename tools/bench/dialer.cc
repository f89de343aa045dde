#include "tools/bench/dialer.h"

#include <fmt/format.h>

#include <utility>

#include "tools/cli/errors.h"
#include "tools/client/answers.h"

namespace sluice::tools {
namespace {

constexpr std::size_t kDialingClientsMax = 16;
/// No log is this long, so the answer is small.
constexpr Index kBeyondEveryLog{1ull << 62};

}  // namespace

BenchDialer::BenchDialer(ClientLoop& loop, std::size_t clients, std::vector<NodeId> nodes,
                         std::uint32_t timeout_ms)
    : loop_(loop), clients_(clients), nodes_(std::move(nodes)), timeout_ms_(timeout_ms) {}

void BenchDialer::submit() {
  if (!problem_.empty()) throw Failure(problem_);
  for (; begun_ < clients_ && begun_ < connected() + kDialingClientsMax; ++begun_) {
    client::Client& client = loop_.client(begun_);
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      client.read(begun_ * nodes_.size() + i,
                  {.from = kBeyondEveryLog, .timeout_ms = timeout_ms_, .node = nodes_[i]});
    }
    client.flush();
  }
}

void BenchDialer::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  if (outcome.code == Errc::kOk) {
    ++answered_;
  } else if (problem_.empty()) {
    const std::string_view refusal = loop_.client(tag / nodes_.size()).last_refusal();
    problem_ =
        fmt::format("a client cannot connect to node {}: {}", nodes_[tag % nodes_.size()].value(),
                    refusal.empty() ? explain(outcome.code) : std::string(refusal));
  }
}

}  // namespace sluice::tools
