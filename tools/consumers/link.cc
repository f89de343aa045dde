#include "tools/consumers/link.h"

#include "engine/client/login.h"

namespace sluice::tools {

ClusterLink::ClusterLink(const ClusterOptions& cluster, std::stop_token stop)
    : stop_(std::move(stop)) {
  const auto opened = calls_.open(client_options(cluster), cluster.timeout_ms);
  if (!opened && opened.error().code == Errc::kInvalidRequest)
    throw UsageError("--cluster: " + opened.error().message);
  checked(opened);
}

void ClusterLink::run(const std::function<bool()>& step) {
  constexpr std::uint64_t kTickNs = 10'000'000;
  io::Io& io = calls_.io();
  while (!step()) {
    if (stop_.stop_requested()) {
      close();
      throw Stopped();
    }
    calls_.client().flush();
    if (!tick_.pending()) io.timer(tick_, io.now_ns() + kTickNs);
    io.run_once();
  }
}

void ClusterLink::run_each(std::size_t count,
                           const std::function<void(std::size_t, std::function<void()>)>& begin) {
  constexpr std::size_t kOpenMax = 64;
  std::size_t begun = 0, ended = 0;
  run([&] {
    while (begun < count && begun - ended < kOpenMax) begin(begun++, [&ended] { ++ended; });
    return ended == count;
  });
}

session::Probe ClusterLink::probe(GroupId group, Index index) {
  std::optional<session::Probe> answer;
  session::probe(calls_, group, index, [&](const session::Probe& found) { answer = found; });
  run([&] { return answer.has_value(); });
  if (answer->code != Errc::kOk) throw Failure(calls_.explain(group, answer->code).error().message);
  return *answer;
}

client::LogEndOutcome ClusterLink::log_end(GroupId group, Index find_index) {
  std::optional<client::LogEndOutcome> answer;
  const auto tag = session::Calls::tag<client::LogEndOutcome>(
      [&](const client::LogEndOutcome& end) { answer = end; });
  calls_.client().log_end(
      tag, {.group = group, .timeout_ms = calls_.timeout_ms(), .find_index = find_index});
  run([&] { return answer.has_value(); });
  if (answer->code != Errc::kOk) throw Failure(calls_.explain(group, answer->code).error().message);
  return *answer;
}

void ClusterLink::close() {
  calls_.client().close();
  calls_.io().cancel(tick_);
  while (!calls_.client().closed() || tick_.pending()) calls_.io().run_once();
}

}  // namespace sluice::tools
