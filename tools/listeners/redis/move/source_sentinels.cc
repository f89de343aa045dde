#include "tools/listeners/redis/move/source_sentinels.h"

#include <fmt/format.h>

#include <ranges>
#include <vector>

namespace sluice::redis {
namespace {

constexpr const char* kSentinelDanger =
    "The cut-over's pause makes Sentinels promote a replica, which then acknowledges writes that "
    "the cluster lacks";
constexpr const char* kSentinelRemedy = "send each one SENTINEL REMOVE, or stop them all";

std::string who_watches(std::int64_t count) {
  return count == 1 ? "1 Sentinel watches the source"
                    : fmt::format("{} Sentinels watch the source", count);
}

}  // namespace

void SourceSentinels::count(const Value& reply) {
  if (reply.at(1).kind != Value::Kind::kNumber) {
    is_refused_ = true;
    return tell_(fmt::format(
        "warning: the source refuses PUBSUB NUMSUB, so its Sentinels cannot be counted ({}). {}. "
        "If there are any: before you cut over, {}",
        reply.text.substr(0, 200), kSentinelDanger, kSentinelRemedy));
  }
  if (reply.at(1).number == count_) return;
  count_ = reply.at(1).number;
  if (count_ == 0) return tell_("no Sentinel is connected to the source now");
  tell_(fmt::format("warning: {}. {}. Before you cut over, {}", who_watches(count_),
                    kSentinelDanger, kSentinelRemedy));
}

void SourceSentinels::hear(std::string_view commands) {
  constexpr std::string_view kBeforeHello = "\r\n$18\r\n__sentinel__:hello\r\n";
  for (std::size_t at = 0; (at = commands.find(kBeforeHello)) != std::string_view::npos;) {
    commands.remove_prefix(at + kBeforeHello.size());
    Value hello;
    if (parse_value(commands, hello) == Parsed::kWhole) name(hello.text);
  }
}

/// The fields are its host, port, id and epoch, and then the master's name, host, port and epoch.
void SourceSentinels::name(std::string_view hello) {
  constexpr std::size_t kFields = 8, kHelloBytesMax = 1024, kNamedMax = 32;
  if (hello.size() > kHelloBytesMax || named_.size() == kNamedMax) return;
  std::vector<std::string_view> fields;
  for (const auto field : std::views::split(hello, ',')) fields.emplace_back(field);
  if (fields.size() != kFields) return;
  const std::string command =
      fmt::format("redis-cli -h {} -p {} SENTINEL REMOVE {}", fields[0], fields[1], fields[4]);
  if (named_.insert(command).second)
    tell_("warning: a Sentinel watches the source. Before you cut over, run: " + command);
}

void SourceSentinels::warn_of_pause() const {
  if (is_refused_ ? named_.empty() : count_ == 0) return;
  tell_(fmt::format(
      "warning: {}, and the source is paused. A failover follows after down-after-milliseconds, "
      "and the cluster lacks all writes after it. Now {}",
      is_refused_ ? "Sentinels may still watch the source" : who_watches(count_), kSentinelRemedy));
}

}  // namespace sluice::redis
