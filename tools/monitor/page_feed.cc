#include "tools/monitor/page_feed.h"

#include <sys/resource.h>

#include <chrono>
#include <exception>
#include <filesystem>
#include <iterator>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/monitor/cluster_watch.h"

namespace sluice::tools {

void require_descriptors() {
  constexpr rlim_t kFreeMin = 64;
  rlimit limit{};
  std::error_code error;
  const auto used =
      std::ranges::distance(std::filesystem::directory_iterator("/proc/self/fd", error));
  if (error == std::errc::too_many_files_open ||
      (::getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
       static_cast<rlim_t>(used) + kFreeMin > limit.rlim_cur))
    throw Failure("has too few free descriptors for this page: raise LimitNOFILE= or ulimit -n");
}

PageFeed::PageFeed(ClusterOptions cluster)
    : cluster_(std::move(cluster)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

HttpAnswer PageFeed::newest() {
  constexpr std::uint32_t kRounds = 90;  // a hidden tab of a browser asks once a minute
  const std::lock_guard lock(mutex_);
  if (std::exchange(rounds_wanted_, kRounds) == 0) {
    newest_ = {503, "asks the nodes\n"};
    changed_.notify_one();
  }
  return newest_;
}

HttpAnswer PageFeed::newest_groups() {
  constexpr std::chrono::seconds kWantedFor{15};
  (void)newest();
  const std::lock_guard lock(mutex_);
  if (Clock::now() >= groups_wanted_until_) group_rows_.clear();
  groups_wanted_until_ = Clock::now() + kWantedFor;
  if (group_rows_.empty()) return {503, "asks the nodes\n"};
  return {200, group_rows_ + "\n", "application/json"};
}

HttpAnswer PageFeed::look(ClusterWatch& watch) {
  constexpr std::uint64_t kShortTableMax = 100;
  const Overview overview = watch.look();
  if (overview.nodes.empty()) return {503, "cannot ask the nodes" + watch.link().refusal()};
  std::string json = overview_json(overview);
  const bool is_short = overview.groups <= kShortTableMax;
  const Clock::time_point began = Clock::now();
  std::unique_lock lock(mutex_);
  if (is_short || (began < groups_wanted_until_ && (began >= groups_due_ || group_rows_.empty()))) {
    lock.unlock();
    std::string rows = watch.group_rows();
    // A long table takes at most a tenth of the time.
    groups_due_ = began + 10 * (Clock::now() - began);
    if (is_short) json.insert(json.rfind('}'), ",\"group_rows\":" + rows);
    lock.lock();
    group_rows_ = std::move(rows);
  }
  return {200, std::move(json), "application/json"};
}

void PageFeed::run(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    if (std::unique_lock lock(mutex_);
        !changed_.wait(lock, stop, [this] { return rounds_wanted_ > 0; }))
      return;
    try {
      require_descriptors();
      ClusterWatch watch(cluster_);
      for (bool wanted = true; wanted;) {
        HttpAnswer answer = look(watch);
        if (watch.link().stopped()) return;
        wanted = publish(std::move(answer), stop);
      }
    } catch (const Stopped&) {
      return;
    } catch (const std::exception& error) {
      publish({503, error.what()}, stop);
    }
  }
}

bool PageFeed::publish(HttpAnswer answer, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  newest_ = std::move(answer);
  (void)changed_.wait_for(lock, stop, std::chrono::seconds(1), [] { return false; });
  return --rounds_wanted_ > 0 && !stop.stop_requested();
}

}  // namespace sluice::tools
