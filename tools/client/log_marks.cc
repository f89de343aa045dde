#include "tools/client/log_marks.h"

#include <optional>

#include "tools/cli/errors.h"
#include "tools/client/answers.h"

namespace sluice::tools {
namespace {

struct MarkReceiver : client::Events {
  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) override { end = outcome; }

  std::optional<client::LogEndOutcome> end;
};

}  // namespace

LogMark ask_mark(const ClusterOptions& cluster, GroupId group, ProducerId producer) {
  const SavedSignalMask mask;
  MarkReceiver receiver;
  ClientLoop loop(cluster, receiver);
  loop.client().log_end(0, {group, producer, /*with_epochs=*/true, cluster.timeout_ms});
  while (!receiver.end && !loop.stopped()) loop.turn();
  if (loop.stopped()) throw Stopped();
  const Errc code = receiver.end->code;
  if (code == Errc::kOk) return {*receiver.end, ""};
  return {*receiver.end,
          (is_unknown(code) ? "no leader answered in time" : explain(code)) + loop.refusal()};
}

GroupOptions options_at(const client::LogEndOutcome& end) {
  return end.producer ? options_in(end.producer->next) : GroupOptions{};
}

std::string_view writer_at(const client::LogEndOutcome& end) {
  if (!end.producer) return "none";
  return end.producer->next == kNoWriter ? "closed" : "open";
}

/// The sequence of the admin mark names the listener (tools/listeners/common/own_group.h).
std::string_view store_at(const client::LogEndOutcome& end, GroupId group) {
  if (!end.producer || !end.producer->fence) return {};
  const std::uint64_t name = end.producer->next.value() ^ std::uint64_t{1} << 63;
  if (name == 0x6574'6364) return "all keys and leases of 'sluice etcd'";
  if (name == 0x72'6564'6973) return "all data of 'sluice redis'";
  return name == group.value() ? "the list of Kafka's topics, and its consumers' offsets" : "";
}

}  // namespace sluice::tools
