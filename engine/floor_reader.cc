#include "engine/floor_reader.h"

#include <pthread.h>

#include <chrono>
#include <optional>
#include <system_error>
#include <utility>

#include "engine/session/core.h"
#include "engine/session/threads.h"

namespace sluice {
namespace {

constexpr std::chrono::seconds kFloorPause{1};
/// A shard asks for a group at rest every 16 seconds.
constexpr int kIdleRoundsMax = 60;
constexpr std::uint32_t kFloorTimeoutMs = 2000;

}  // namespace

FloorReader::FloorReader(std::shared_ptr<upkeep::ConsumerFloors> floors,
                         std::function<client::Options()> options)
    : floors_(std::move(floors)), options_(std::move(options)) {
  (void)sched_getaffinity(0, sizeof cores_, &cores_);
  floors_->set_reader([this] { wake(); });
}

FloorReader::~FloorReader() {
  floors_->set_reader({});
  {
    const std::lock_guard lock(mutex_);
    stops_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void FloorReader::wake() {
  const std::lock_guard lock(mutex_);
  is_wanted_ = true;
  changed_.notify_all();
  try {
    if (!thread_.joinable()) thread_ = session::start_thread("sluice-floors", [this] { run(); });
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch)
    // The offsets stay unknown, so retention keeps as much as the logs' limits allow.
  }
}

bool FloorReader::pause() {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, kFloorPause, [this] { return stops_; });
}

void FloorReader::run() {
  (void)pthread_setaffinity_np(pthread_self(), sizeof cores_, &cores_);
  do {
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return stops_ || is_wanted_; });
      if (stops_) return;
      is_wanted_ = false;
    }
    (void)floors_->take_wish();
    follow();
    floors_->publish(std::nullopt);
  } while (pause());
}

void FloorReader::follow() {
  session::Core core;
  if (!core.open({.client = options_(), .timeout_ms = kFloorTimeoutMs})) return;
  for (int idle_rounds = 0; idle_rounds < kIdleRoundsMax;) {
    const auto asked = core.consumer_floors();
    for (core.step(); !asked.done(); core.step()) core.turn();
    auto found = asked.result();
    if (!found) break;
    floors_->publish(std::move(*found));
    if (!pause()) break;
    idle_rounds = floors_->take_wish() ? 0 : idle_rounds + 1;
  }
  core.close();
}

}  // namespace sluice
