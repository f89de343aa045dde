#include "tools/commands/more_groups.h"

#include <fmt/format.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stdexcept>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/client/members.h"

namespace sluice::tools {
namespace {

constexpr std::chrono::milliseconds kPause{1000};
constexpr std::uint32_t kAnswerMs = 1'000;

/// The same on all nodes that want the same total: the cluster takes a repeated request once.
std::uint64_t token_for(std::uint32_t total) { return 0x746F'7461'6C00'0000 + total; }

}  // namespace

MoreGroups::MoreGroups(std::string address, std::string cluster_name, std::string tls_dir,
                       std::uint32_t total, std::function<void(const Notice&)> tell)
    : address_(std::move(address)),
      cluster_name_(std::move(cluster_name)),
      tls_dir_(std::move(tls_dir)),
      total_(total),
      tell_(std::move(tell)),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

MoreGroups::~MoreGroups() = default;

void MoreGroups::run(const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any ended;
  std::unique_lock lock(mutex);
  while (!stop.stop_requested() && !ask())
    (void)ended.wait_for(lock, stop, kPause, [] { return false; });
}

bool MoreGroups::ask() {
  ClusterOptions cluster;
  cluster.cluster = {address_};
  cluster.cluster_id = cluster_name_;
  cluster.login.tls_dir = tls_dir_;
  cluster.from_operator = true;
  try {
    const client::MembersOutcome now = ask_members(cluster, {.timeout_ms = kAnswerMs});
    if (now.groups >= total_) return true;
    (void)ask_members(cluster, {.change = client::MembersOptions::Change::kAddGroups,
                                .token = token_for(total_),
                                .groups = total_ - now.groups,
                                .timeout_ms = kAnswerMs});
    Notice notice(Notice::Level::kInfo, "groups",
                  fmt::format("the cluster had {} groups, and creates more: --groups asks for {}",
                              now.groups, total_));
    notice.numbers = {{"groups", total_}};
    tell_(notice);
    return true;
  } catch (const std::runtime_error&) {
    return false;  // there may be no majority yet
  }
}

}  // namespace sluice::tools
