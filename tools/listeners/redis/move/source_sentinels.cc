#include "tools/listeners/redis/move/source_sentinels.h"

#include <fmt/format.h>

#include <ranges>
#include <vector>

#include "wire/shell_word.h"

namespace sluice::redis {

void SourceSentinels::count(const Value& reply) {
  if (reply.at(1).kind != Value::Kind::kNumber) {
    is_refused_ = true;
    count_ = 0;
    return tell_(fmt::format(
        "the source refuses PUBSUB NUMSUB, so its Sentinels cannot be counted ({}). The import "
        "listens for their messages instead",
        reply.text.substr(0, 200)));
  }
  if (reply.at(1).number == count_) return;
  count_ = reply.at(1).number;
  tell_(count_ == 0   ? "no Sentinel is connected to the source now"
        : count_ == 1 ? "1 Sentinel watches the source"
                      : fmt::format("{} Sentinels watch the source", count_));
}

/// The source may have restarted, and its Sentinels need a moment to subscribe again.
void SourceSentinels::begin_hearing(Time now) {
  if (is_refused_ || !named_.empty()) silent_at_ = now + kSilence;
}

void SourceSentinels::hear(std::string_view commands, Time now) {
  constexpr std::string_view kBeforeHello = "\r\n$18\r\n__sentinel__:hello\r\n";
  for (std::size_t at = 0; (at = commands.find(kBeforeHello)) != std::string_view::npos;) {
    commands.remove_prefix(at + kBeforeHello.size());
    silent_at_ = now + kSilence;
    Value hello;
    if (parse_value(commands, hello) == Parsed::kWhole) name(hello.text);
  }
}

bool SourceSentinels::allow_cut_over(Time now) {
  if (count_ == 0 && now >= silent_at_) return true;
  if (!std::exchange(has_told_of_wait_, true)) {
    tell_(
        "the cut-over waits until no Sentinel watches the source, because its pause would cause a "
        "failover there: send each one SENTINEL REMOVE, or stop them all");
  }
  return false;
}

/// The fields are its host, port, id and epoch, and then the master's name, host, port and epoch.
void SourceSentinels::name(std::string_view hello) {
  constexpr std::size_t kFields = 8, kHelloBytesMax = 1024, kNamedMax = 32;
  if (hello.size() > kHelloBytesMax || named_.size() == kNamedMax) return;
  std::vector<std::string_view> fields;
  for (const auto field : std::views::split(hello, ',')) fields.emplace_back(field);
  if (fields.size() != kFields) return;
  const std::string command =
      fmt::format("redis-cli -h {} -p {} SENTINEL REMOVE {}", shell_word(fields[0]),
                  shell_word(fields[1]), shell_word(fields[4]));
  if (named_.insert(command).second)
    tell_("the cut-over will wait for this Sentinel to go. Just before it, run: " + command);
}

}  // namespace sluice::redis
