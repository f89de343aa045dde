#include "tools/listeners/redis/repair/recover.h"

#include <fmt/format.h>

#include <optional>
#include <set>
#include <thread>

#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/log/note.h"

namespace sluice::redis {
namespace {

Index append_request(Cluster& cluster) {
  if (cluster.look_at_group().user != listeners::GroupUser::kListener)
    throw Error("no Redis has served this group: check --redis-group");
  const client::AppendOptions where{.group = cluster.group(),
                                    .producer = ProducerId(random_id() % (kProducerIdMax - 1) + 1),
                                    .epoch = ProducerEpoch(1)};
  cluster.check(
      "appending",
      cluster.wait(cluster->begin_epoch({where.group, where.producer, where.epoch})).code);
  const client::AppendOutcome outcome =
      cluster.append(where, encode(Note{.kind = Note::Kind::kRecover}));
  cluster.check("appending", outcome.code);
  return outcome.index;
}

}  // namespace

Recovery recover(
    Cluster& cluster, std::chrono::seconds patience,
    const std::function<void(std::uint64_t offset, const std::string& write)>& on_skipped) {
  constexpr const char* kSeeLogs = "The nodes log each skipped write as redis_write_skipped";
  const auto deadline = std::chrono::steady_clock::now() + patience;
  Index next = append_request(cluster);
  std::set<std::pair<std::uint64_t, std::string>> named;  // a node can repeat a note
  std::optional<Note> answer;
  while (!answer) {
    if (std::chrono::steady_clock::now() > deadline) {
      throw Error(
          fmt::format("no node has answered within {} s: the leader still rebuilds its Redis. "
                      "The request stays in force. {}",
                      patience.count(), kSeeLogs));
    }
    const Index from = next;
    const admin::Read outcome = cluster.wait(cluster->read(
        {.group = cluster.group(), .from = from, .level = client::ReadLevel::kCommitted}));
    for (const client::Entry& entry : outcome.entries) {
      next = entry.next();
      const auto note = decode_note(entry.text());
      if (entry.internal || !note || answer) continue;
      if (note->kind == Note::Kind::kRecovered) answer = note;
      if (note->kind == Note::Kind::kSkipped && named.emplace(note->offset, note->text).second)
        on_skipped(note->offset, note->text);
    }
    if (outcome.code == Errc::kTrimmed)
      throw Error(fmt::format("a node serves, but its answer is trimmed already. {}", kSeeLogs));
    if (next == from) std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  if (!answer->text.empty())
    throw Error(fmt::format("node {} does not recover: {}", answer->node, answer->text));
  return {NodeId(answer->node), named.empty() ? 0 : answer->value};
}

}  // namespace sluice::redis
