#include "tools/backup/endpoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "engine/admin/survey.h"
#include "tools/cli/usage.h"
#include "tools/client/open_cluster.h"

namespace sluice::tools::backup {

Endpoint::Endpoint(const ClusterOptions& cluster, std::string option, std::uint64_t bytes_per_s)
    : option_(std::move(option)),
      bytes_per_s_(bytes_per_s),
      link_(std::in_place, cluster),
      cluster_(link_->cluster()) {}

Endpoint::Endpoint(Endpoint& first, const ClusterOptions& cluster, std::string option)
    : option_(std::move(option)),
      bytes_per_s_(0),
      first_(first),
      own_(open_cluster(cluster, option_, first.link_->io())),
      cluster_(*own_) {
  first_.second_ = this;
}

Endpoint::Endpoint(admin::Cluster& cluster, std::string option, std::function<bool()> is_stopped)
    : option_(std::move(option)),
      bytes_per_s_(0),
      cluster_(cluster),
      is_stopped_(std::move(is_stopped)) {}

Endpoint::~Endpoint() { first_.second_ = nullptr; }

void Endpoint::turn() {
  if (is_stopped_) {
    constexpr std::uint64_t kStopCheckMs = 50;
    if (is_stopped_()) throw Stopped();
    if (stop_check_.done()) stop_check_ = cluster_.sleep(kStopCheckMs);
    return cluster_.turn();
  }
  Link& link = *first_.link_;
  if (link.stopped()) {
    if (monotonic_ns() >= first_.grace_ns_) throw Stopped();
    link.wake_at(first_.grace_ns_);
  }
  if (first_.second_ != nullptr) first_.second_->cluster().client().flush();
  link.turn();
}

void Endpoint::pause(std::uint64_t ns, const bool& ends) {
  for (const std::uint64_t end_ns = monotonic_ns() + ns; !ends && monotonic_ns() < end_ns; turn())
    first_.link_->wake_at(end_ns);
}

std::string Endpoint::explain(Errc code, std::optional<GroupId> group) const {
  std::string why = is_unknown(code) ? "no answer in time: check that a majority of the nodes runs"
                                     : admin::explain(code);
  constexpr std::string_view kLogin = "--tls-dir and --user";
  if (const std::size_t at = why.find(kLogin); option_ == "--to" && at != std::string::npos)
    why.replace(at, kLogin.size(), "--to-tls-dir and --to-user");
  return fmt::format("{}{}: {}{}", option_, group ? ", " + admin::name_of(*group) : "", why,
                     admin::last_refusal(cluster()));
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

std::uint64_t Endpoint::ahead_bytes_max() const {
  constexpr std::uint64_t kBytesMax = 32u << 20;
  return bytes_per_s_ == 0 ? kBytesMax : std::min(kBytesMax, bytes_per_s_ / 4);
}

admin::Task<> Endpoint::pay(std::size_t bytes) {
  if (bytes_per_s_ == 0) co_return;
  constexpr std::uint64_t kCreditNsMax = 100'000'000;
  const std::uint64_t now_ns = monotonic_ns();
  paid_ns_ = std::max(paid_ns_, now_ns - kCreditNsMax) + bytes * 1'000'000'000 / bytes_per_s_;
  const std::uint64_t owed_ms = (paid_ns_ - std::min(paid_ns_, now_ns)) / 1'000'000;
  if (owed_ms > 0) (void)co_await cluster().sleep(owed_ms);
}

admin::Task<Endpoint::Reservation> Endpoint::reserve(std::size_t bytes) {
  constexpr std::size_t kUnderWayBytesMax = 2u << 20;
  constexpr std::uint64_t kLookAgainMs = 2;
  while (reserved_bytes_ > 0 && reserved_bytes_ + bytes > kUnderWayBytesMax)
    (void)co_await cluster().sleep(kLookAgainMs);
  reserved_bytes_ += bytes;
  Reservation reservation(this, Release{bytes});
  co_return reservation;
}

}  // namespace sluice::tools::backup
