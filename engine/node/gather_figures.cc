#include "engine/node/gather_figures.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>

namespace sluice {

Result<Figures> gather_figures(std::span<const std::shared_ptr<shard::Mailbox>> shards,
                               std::uint32_t timeout_ms) {
  // A shard may answer after the time-out.
  struct Sum {
    std::mutex mutex;
    std::condition_variable changed;
    Figures figures;
  };
  const auto sum = std::make_shared<Sum>();
  for (const auto& shard : shards) {
    shard->ask_figures([sum](const Figures& figures) {
      const std::lock_guard lock(sum->mutex);
      sum->figures.add(figures);
      sum->changed.notify_one();
    });
  }
  std::unique_lock lock(sum->mutex);
  const auto complete = [&] { return sum->figures.of(Figure::kShards) == shards.size(); };
  if (!sum->changed.wait_for(lock, std::chrono::milliseconds(timeout_ms), complete)) {
    return fail(Errc::kTimeout);
  }
  return std::move(sum->figures);
}

}  // namespace sluice
