#include "tools/backup/endpoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tools/cli/usage.h"

namespace sluice::tools::backup {

Endpoint::Endpoint(const ClusterOptions& cluster, std::string option, std::uint64_t bytes_per_s)
    : option_(std::move(option)), bytes_per_s_(bytes_per_s), link_(cluster) {}

void Endpoint::turn() {
  if (link_.stopped()) {
    if (monotonic_ns() >= grace_ns_) throw Stopped();
    link_.wake_at(grace_ns_);
  }
  link_.turn();
}

void Endpoint::pause(std::uint64_t ns) {
  for (const std::uint64_t until_ns = monotonic_ns() + ns; monotonic_ns() < until_ns; turn())
    link_.wake_at(until_ns);
}

std::string Endpoint::explain(Errc code, std::optional<GroupId> group) const {
  std::string why = is_unknown(code) ? "no answer in time: check that a majority of the nodes runs"
                                     : admin::explain(code);
  constexpr std::string_view kLogin = "--tls-dir and --user";
  if (const std::size_t at = why.find(kLogin); option_ == "--to" && at != std::string::npos)
    why.replace(at, kLogin.size(), "--to-tls-dir and --to-user");
  return fmt::format("{}{}: {}{}", option_, group ? ", " + admin::name_of(*group) : "", why,
                     link_.refusal());
}

void Endpoint::fail(Errc code, std::optional<GroupId> group) const {
  const std::string text = explain(code, group);
  if (code == Errc::kUnknownGroup) throw NoSuchGroup(text);
  if (code == Errc::kWrongCluster && has_answered_)
    throw Failure(text + ", which does not continue the logs of the first one");
  constexpr Errc kPassing[] = {Errc::kUnreachable, Errc::kNoSpace, Errc::kOverloaded,
                               Errc::kShuttingDown, Errc::kVersionInactive};
  if (!is_refused(code) || std::ranges::count(kPassing, code) > 0) throw Unavailable(text);
  throw Failure(text);
}

std::uint32_t Endpoint::read_bytes_max() const {
  const std::uint64_t limit = bytes_per_s_ == 0 ? client::kCopiesBytesMax : bytes_per_s_ / 4;
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(client::kCopiesBytesMax, limit));
}

void Endpoint::throttle(std::size_t bytes) {
  if (bytes_per_s_ == 0) return;
  constexpr std::uint64_t kCreditNsMax = 100'000'000;
  const std::uint64_t now_ns = monotonic_ns();
  paid_ns_ = std::max(paid_ns_, now_ns - kCreditNsMax) + bytes * 1'000'000'000 / bytes_per_s_;
  if (paid_ns_ > now_ns) pause(paid_ns_ - now_ns);
}

}  // namespace sluice::tools::backup
