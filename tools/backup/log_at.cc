#include "tools/backup/log_at.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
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

std::map<GroupId, client::LogEndOutcome> try_bare_ends_of(Endpoint& at,
                                                          std::span<const GroupId> groups) {
  std::map<GroupId, client::LogEndOutcome> ends;
  const auto ask = [&](std::size_t i) -> admin::Task<bool> {
    const client::ReadOptions request{
        .group = groups[i], .from = kBeyondAllLogs, .level = client::ReadLevel::kLinearizable};
    const admin::Read answer = co_await at.cluster().read(request);
    client::LogEndOutcome& end = ends[groups[i]];
    end.code = answer.code;
    end.commit_index = answer.commit_index;
    co_return true;
  };
  (void)at.run(admin::when_each(groups.size(), kReadsMax, ask));
  return ends;
}

client::LogEndOutcome LogAt::end(ProducerId producer) const { return at.run(ask_end(producer)); }

admin::Task<client::LogEndOutcome> LogAt::ask_end(ProducerId producer) const {
  client::LogEndOutcome found = co_await find_end(at, group, producer);
  at.check(found.code, group);
  co_return found;
}

client::ReadOptions LogAt::read_options(Index from, std::uint32_t count_max) const {
  return {.group = group,
          .from = from,
          .count_max = count_max,
          .bytes_max = at.read_bytes_max(),
          .level = client::ReadLevel::kCommitted,
          .whole_batches = true};
}

std::optional<Piece> LogAt::piece_of(admin::Read answer) const {
  if (answer.code == Errc::kTrimmed && answer.start)
    return Piece{{}, answer.first_index, std::move(answer.start), nullptr};
  const std::span<const std::byte> batches = committed_part(answer);
  if (answer.code != Errc::kOk || batches.empty()) return std::nullopt;
  return Piece{batches, answer.first_index, {}, std::move(answer.memory)};
}

Piece LogAt::read(Index from, std::uint32_t count_max) const {
  if (holds != nullptr) holds->keep();
  return at.run(ask_piece(from, count_max));
}

admin::Task<Piece> LogAt::ask_piece(Index from, std::uint32_t count_max,
                                    std::uint32_t bytes_max) const {
  client::ReadOptions options = read_options(from, count_max);
  options.bytes_max = std::min(options.bytes_max, bytes_max);
  // The first node may be behind.
  constexpr std::array kLevels{client::ReadLevel::kCommitted, client::ReadLevel::kLinearizable};
  for (const client::ReadLevel level : kLevels) {
    options.level = level;
    auto asked = holds != nullptr ? holds->read(options) : at.cluster().read(options);
    admin::Read answer = co_await asked;
    const Errc code = answer.code;
    std::optional<Piece> piece = piece_of(std::move(answer));
    if (piece) {
      co_await at.pay(piece->batches.size());
      co_return std::move(*piece);
    }
    if (code == Errc::kUnknownGroup) (void)co_await ask_end(kNoProducer);  // throws if it is right
    at.check(code == Errc::kUnknownGroup ? Errc::kUnreachable : code, group);
  }
  throw Failure(
      fmt::format("{}: group {} has lost index {}", at.option(), group.value(), from.value()));
}

}  // namespace sluice::tools::backup
