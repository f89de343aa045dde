#include "engine/io/quick_ack.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <utility>

namespace sluice::io {
namespace {

/// A client has a connection to each shard. Each may take many seconds for its first receives.
constexpr std::uint64_t kYoungNs = 500'000'000;
constexpr std::uint64_t kNever = ~std::uint64_t{0};

/// The delay runs from the first byte that is not acknowledged, and a round trip follows it. With a
/// longer round trip than this allows, the delay matters little.
constexpr std::uint64_t kStallNsMin = 25'000'000, kStallNsMax = 150'000'000;
constexpr std::uint16_t kReceivesAfterStall = 256;
constexpr std::uint64_t kAfterStallsNs = 2'000'000'000;
/// Stalls that are further apart cost less than 4 % of the time.
constexpr std::uint64_t kSuspectNs = 1'000'000'000;

constexpr unsigned kTrialTurns = 32, kTurnsPerTrial = 1024;
/// Of 16. Chance reaches it in 3 of 10,000 trials at most.
constexpr int kScoreMin = 10;
constexpr std::uint64_t kAfterTrialNs = 1'000'000'000;

}  // namespace

void QuickAck::on_received(std::uint64_t now_ns) {
  if (young_until_ns_ == 0) young_until_ns_ = now_ns + kYoungNs;
  if (now_ns >= young_until_ns_) {
    young_until_ns_ = kNever;
    if (!has_stalled_) quick_receives_ = 0;
  }
  if (std::exchange(is_in_turn_, true)) {
    score_ = static_cast<std::int8_t>(score_ + std::exchange(stake_, std::int8_t{0}));
    const std::uint64_t waited_ns = now_ns - waits_since_ns_;
    if (is_acknowledged_ && waited_ns >= kStallNsMin) on_pause();
    if (!is_acknowledged_ && waited_ns >= kStallNsMin && waited_ns <= kStallNsMax) on_stall(now_ns);
  } else {
    begin_turn(now_ns);
  }
  is_due_ = is_quick(now_ns) || stake_ > 0;
  is_acknowledged_ = false;
  if (quick_receives_ > 0 && --quick_receives_ == 0 && has_stalled_) {
    suspect_until_ns_ = now_ns + kSuspectNs;
  }
}

bool QuickAck::on_wait(std::uint64_t now_ns) {
  waits_since_ns_ = now_ns;
  is_acknowledged_ |= is_due_;
  return std::exchange(is_due_, false);
}

// The sender pauses by itself, as an idle link does between heartbeats. So its stalls prove little.
void QuickAck::on_pause() {
  if (!std::exchange(has_stalled_, false)) return;
  suspect_until_ns_ = 0;
  if (std::exchange(quick_until_ns_, 0) != 0) quick_receives_ = kReceivesAfterStall;
}

void QuickAck::on_stall(std::uint64_t now_ns) {
  has_stalled_ = true;
  if (now_ns >= suspect_until_ns_) {
    quick_receives_ = kReceivesAfterStall;
    return;
  }
  quick_until_ns_ = now_ns + kAfterStallsNs;
  suspect_until_ns_ = quick_until_ns_ + kSuspectNs;
}

void QuickAck::begin_turn(std::uint64_t now_ns) {
  stake_ = 0;
  if (turn_ == kTrialTurns && score_ >= kScoreMin) {
    quick_until_ns_ = std::max(quick_until_ns_, now_ns + kAfterTrialNs);
  }
  if (is_quick(now_ns) || turn_ == kTurnsPerTrial) {
    turn_ = 0;
    score_ = 0;
  }
  if (is_quick(now_ns)) return;
  // The parity of the bits has no period, so it does not follow a pattern of the sender.
  if (turn_ < kTrialTurns) stake_ = std::popcount(turn_) % 2 == 0 ? 1 : -1;
  ++turn_;
}

void acknowledge(int socket) {
  const int on = 1;
  (void)::setsockopt(socket, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

}  // namespace sluice::io
