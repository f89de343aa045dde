#include "tools/backup/log_at.h"

#include <fmt/format.h>

#include <utility>

#include "engine/admin/groups.h"
#include "tools/backup/survey.h"
#include "wire/writers.h"

namespace sluice::tools::backup {
namespace {

/// The code is kUnknownGroup only if the group is really missing.
admin::Task<client::LogEndOutcome> find_end(Endpoint& at, GroupId group, ProducerId producer) {
  const client::LogEndOptions question{.group = group,
                                       .producer = producer,
                                       .with_epochs = is_reserved(producer),
                                       .with_config = true};
  admin::Retry retry(at.cluster());
  do {
    client::LogEndOutcome end = co_await at.cluster().log_end(question);
    if (end.code != Errc::kUnknownGroup) co_return end;
    if (co_await admin::is_missing(at.cluster(), group)) co_return end;
  } while (co_await retry.again());
  co_return client::LogEndOutcome{.code = Errc::kUnreachable};
}

std::map<GroupId, client::LogEndOutcome> find_ends(Endpoint& at, std::span<const GroupId> groups,
                                                   bool throws) {
  std::map<GroupId, client::LogEndOutcome> ends;
  const auto ask = [&](std::size_t i) -> admin::Task<bool> {
    client::LogEndOutcome end = co_await find_end(at, groups[i], kNoProducer);
    if (end.code == Errc::kUnknownGroup) co_return false;
    if (throws) at.check(end.code, groups[i]);
    ends[groups[i]] = std::move(end);
    co_return true;
  };
  (void)at.run(admin::when_each(groups.size(), kQuestionsMax, ask));
  return ends;
}

std::span<const std::byte> committed_part(const admin::Read& answer) {
  std::size_t size_bytes = 0;
  for (const BatchView batch : batches_in(answer.batches)) {
    if (batch.last_index() > answer.commit_index) break;
    size_bytes += batch.size_bytes();
  }
  return answer.batches.first(size_bytes);
}

}  // namespace

std::map<GroupId, client::LogEndOutcome> ends_of(Endpoint& at, std::span<const GroupId> groups) {
  return find_ends(at, groups, /*throws=*/true);
}

std::map<GroupId, client::LogEndOutcome> try_ends_of(Endpoint& at,
                                                     std::span<const GroupId> groups) {
  return find_ends(at, groups, /*throws=*/false);
}

client::LogEndOutcome LogAt::end(ProducerId producer) const {
  client::LogEndOutcome found = at.run(find_end(at, group, producer));
  at.check(found.code, group);
  return found;
}

Piece LogAt::read(Index from, std::uint32_t count_max) const {
  // The first node may be behind.
  for (const auto level : {client::ReadLevel::kCommitted, client::ReadLevel::kLinearizable}) {
    const client::ReadOptions options{.group = group,
                                      .from = from,
                                      .count_max = count_max,
                                      .bytes_max = at.read_bytes_max(),
                                      .level = level,
                                      .whole_batches = true};
    admin::Read answer =
        holds != nullptr ? holds->read(options) : at.run(at.cluster().read(options));
    if (answer.code == Errc::kTrimmed && answer.start)
      return {{}, answer.first_index, std::move(answer.start), nullptr};
    if (answer.code == Errc::kUnknownGroup) {
      (void)end();  // throws if the node was right
      answer.code = Errc::kUnreachable;
    }
    at.check(answer.code, group);
    const std::span<const std::byte> batches = committed_part(answer);
    at.throttle(batches.size());
    if (!batches.empty()) return {batches, answer.first_index, {}, std::move(answer.memory)};
  }
  throw Failure(
      fmt::format("{}: group {} has lost index {}", at.option(), group.value(), from.value()));
}

}  // namespace sluice::tools::backup
