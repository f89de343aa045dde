// Knows whether Sentinels watch the source of an import. It does no IO.
//
// Each Sentinel subscribes to one channel of the source, and publishes its address there every two
// seconds. The cut-over's pause blocks that PUBLISH, and the PINGs after it. So the Sentinels would
// promote a replica, which acknowledges writes that the cluster never gets.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "tools/listeners/redis/child/resp.h"

namespace sluice::redis {

class SourceSentinels {
 public:
  using Time = std::chrono::steady_clock::time_point;

  static constexpr const char* kChannel = "__sentinel__:hello";

  explicit SourceSentinels(std::function<void(const std::string& line)> tell)
      : tell_(std::move(tell)) {}

  /// Takes the reply to PUBSUB NUMSUB for the channel, and tells what has changed.
  void count(const Value& reply);
  /// The stream begins or continues, so hear() may have missed messages.
  void begin_hearing(Time now);
  /// Names each Sentinel whose message is in these commands of the stream. That needs no right.
  void hear(std::string_view commands, Time now);

  /// False while a Sentinel is subscribed, or may still publish. It tells why the cut-over waits.
  [[nodiscard]] bool allow_cut_over(Time now);
  /// True if the source has refused the question. Each further one would fill its ACL LOG.
  [[nodiscard]] bool is_refused() const { return is_refused_; }

 private:
  /// A Sentinel publishes twice in this time.
  static constexpr std::chrono::seconds kSilence{5};

  void name(std::string_view hello);

  const std::function<void(const std::string&)> tell_;
  std::int64_t count_ = 0;
  bool is_refused_ = false, has_told_of_wait_ = false;
  Time silent_at_ = Time::min();
  std::set<std::string> named_;
};

}  // namespace sluice::redis
