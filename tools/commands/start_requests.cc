#include "tools/commands/start_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stdexcept>
#include <utility>

#include "engine/admin/groups.h"
#include "tools/cli/errors.h"
#include "tools/client/members.h"
#include "tools/commands/join.h"
#include "wire/shell_word.h"

namespace sluice::tools {
namespace {

constexpr std::chrono::milliseconds kPause{1000};
constexpr std::uint32_t kQuickTries = 15;

/// The same on all nodes that want the same total: the cluster takes a repeated request once.
std::uint64_t token_for(std::uint32_t total) { return 0x746F'7461'6C00'0000 + total; }

}  // namespace

StartRequests::StartRequests(const std::string& address, const Config& config, Wanted wanted)
    : cluster_(cluster_of(config, {address})),
      wanted_(std::move(wanted)),
      tell_(config.on_notice),
      address_change_(wanted_.node, wanted_.address, tell_),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

StartRequests::~StartRequests() = default;

void StartRequests::run(const std::stop_token& stop) {
  std::mutex mutex;
  std::condition_variable_any ended;
  std::unique_lock lock(mutex);
  while (!stop.stop_requested() && !ask()) {
    const auto pause =
        zone_failures_ < kQuickTries && (wanted_.address.empty() || ++tries_ < kQuickTries)
            ? kPause
            : 10 * kPause;
    (void)ended.wait_for(lock, stop, pause, [] { return false; });
  }
}

bool StartRequests::ask() {
  try {
    Link link(cluster_);
    const client::MembersOutcome now = ask_members(link);
    if (!wanted_.address.empty() && address_change_.announce(link, now)) wanted_.address.clear();
    if (now.groups < wanted_.groups) ask_for_groups(link, now);
    if (!wanted_.zone.empty()) ask_for_zone(link, now);
    wanted_.zone.clear();
    return wanted_.address.empty();
  } catch (const std::runtime_error&) {
    return false;  // there may be no majority yet
  }
}

void StartRequests::ask_for_groups(Link& link, const client::MembersOutcome& now) {
  link.must(admin::add_groups(
      link.cluster(), {.count = wanted_.groups - now.groups, .token = token_for(wanted_.groups)}));
  Notice notice(Notice::Level::kInfo, "groups",
                fmt::format("the cluster had {} groups, and creates more: --groups asks for {}",
                            now.groups, wanted_.groups));
  notice.numbers = {{"groups", wanted_.groups}};
  tell_(notice);
}

/// A restart with an old command line must not undo `sluice member set`, which would move groups.
void StartRequests::ask_for_zone(Link& link, const client::MembersOutcome& now) {
  const auto own = std::ranges::find(now.members, wanted_.node, &client::Member::node);
  if (own == now.members.end() || own->zone == wanted_.zone) return;
  if (!own->zone.empty()) {
    return tell_({Notice::Level::kWarning, "options",
                  fmt::format("--zone is ignored, because this node is in zone {}. To change that, "
                              "run: sluice member set {} --zone {}",
                              own->zone, wanted_.node.value(), shell_word(wanted_.zone))});
  }
  try {
    change_catalogue(link, admin::set_zone(link.cluster(), wanted_.node, wanted_.zone));
  } catch (const Failure& failure) {
    if (++zone_failures_ == kQuickTries) {
      tell_({Notice::Level::kWarning, "options",
             fmt::format("--zone does not count yet: {}", failure.what())});
    }
    throw;
  }
}

}  // namespace sluice::tools
