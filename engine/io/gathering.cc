#include "engine/io/gathering.h"

#include <sys/socket.h>

#include <algorithm>

namespace sluice::io {
namespace {

/// A sender that is late again and again loses 10 ms in a minute.
constexpr std::uint32_t kPauseMsMin = 100, kPauseMsMax = 60'000;
/// Deadlines that are further apart cost less than 1 % of the time.
constexpr std::uint64_t kLateAgainNs = 100 * Gathering::kWaitNsMax;

bool set_low_water_mark(int socket, std::size_t size_bytes) {
  const auto mark = static_cast<int>(size_bytes);
  return ::setsockopt(socket, SOL_SOCKET, SO_RCVLOWAT, &mark, sizeof mark) == 0;
}

}  // namespace

void GatherRules::on_late(std::uint64_t now_ns) {
  const bool is_again = now_ns < paused_until_ns_ + kLateAgainNs;
  pause_ms_ = std::clamp(is_again ? 2 * pause_ms_ : 0, kPauseMsMin, kPauseMsMax);
  paused_until_ns_ = now_ns + std::uint64_t{pause_ms_} * 1'000'000;
}

bool Gathering::begin(const Completion& completion, int socket, std::size_t lacking_bytes,
                      std::uint64_t now_ns) {
  if (waits_.size() == kWaitsMax) return false;
  if (!set_low_water_mark(socket, std::min(lacking_bytes, kMarkBytesMax))) return false;
  waits_.push_back({&completion, socket, now_ns + kWaitNsMax});
  return true;
}

void Gathering::remove(const Completion& completion) {
  const auto wait = std::ranges::find(waits_, &completion, &Wait::completion);
  if (wait == waits_.end()) return;
  (void)set_low_water_mark(wait->socket, 1);
  waits_.erase(wait);
}

int Gathering::give_up_oldest() {
  const Wait oldest = waits_.front();
  remove(*oldest.completion);
  return oldest.socket;
}

}  // namespace sluice::io
