// Offsets that name their entries, without a cluster.
#include "engine/session/history.h"

#include <gtest/gtest.h>

#include <vector>

#include "engine/group/remembered.h"
#include "engine/session/entry_ids.h"
#include "engine/session/ledger.h"
#include "wire/log_start.h"

namespace sluice::session {
namespace {

/// Entry i has the term and the time at position i - 1.
struct ModelLog {
  void grow(std::uint64_t count, std::uint64_t term, std::uint64_t time_ns) {
    for (std::uint64_t i = 0; i < count; ++i) {
      entries.push_back({Index(entries.size() + 1), Term(term), time_ns + i});
    }
  }
  [[nodiscard]] Probe at(Index index) const {
    Probe found{.first = first, .last = Index(entries.size())};
    if (index < first) {
      found.entry = {first.prev(), entries.at(first.value() - 2).term};
    } else if (index <= found.last) {
      found.entry = entries.at(index.value() - 1);
    }
    return found;
  }
  [[nodiscard]] Index fork(const EntryId& lost) const {
    ForkSearch search(lost);
    for (int probes = 0; !search.result() && probes < 30; ++probes)
      search.take(at(search.wanted()));
    return search.result().value_or(Index(0));
  }

  std::vector<EntryId> entries;
  Index first{1};
};

TEST(HistoryTest, TheForkIsFoundWhateverTheLogHasGotSince) {
  const EntryId lost{Index(100), Term(3), 5000};
  for (const std::uint64_t kept : {0u, 1u, 50u, 99u}) {
    for (const std::uint64_t added : {1u, 20u, 300u}) {
      for (const std::uint64_t term : {2u, 3u, 4u}) {
        // The clock of the new leader may be behind, at first or throughout.
        for (const std::uint64_t time_ns : {9000u, 4990u, 2000u}) {
          ModelLog log;
          log.grow(kept, 1, 1000);
          log.grow(added, term, time_ns);
          if (time_ns != 2000) log.grow(5, 5, 9500);
          if (time_ns == 4990 && added == 1 && term <= 3) continue;  // nothing tells it from old
          if (time_ns == 4990 && kept == 99) continue;
          ASSERT_TRUE(is_lost(lost, log.at(lost.index)));
          EXPECT_EQ(log.fork(lost), Index(kept + 1)) << added << ' ' << term << ' ' << time_ns;
        }
      }
    }
  }
}

TEST(HistoryTest, ATrimmedEntryIsLostOnlyIfTheStartOfTheLogProvesIt) {
  ModelLog log;
  log.grow(10, 2, 1000);
  EXPECT_FALSE(is_lost(log.entries[4], log.at(Index(5))));
  log.first = Index(8);
  EXPECT_FALSE(is_lost(log.entries[4], log.at(Index(5))));
  EXPECT_FALSE(is_lost(log.entries[6], log.at(Index(7))));
  EXPECT_TRUE(is_lost({Index(7), Term(1), 1006}, log.at(Index(7))));
  EXPECT_TRUE(is_lost({Index(5), Term(3), 1004}, log.at(Index(5))));
  EXPECT_EQ(log.fork({Index(5), Term(3), 1004}), Index(8));
}

std::optional<Index> last_deleted_data(std::span<const std::byte> start) {
  return producers_head_in(start).transform([](const auto& head) { return head.data_index; });
}

TEST(HistoryTest, TheLastDeletedDataIsReadAsNodesWriteIt) {
  const group::ProducerTable producers(8);
  for (const group::Membership& members :
       {group::Membership{},
        {.config = {.retention = {1, 2}}},
        {.has_state = true, .machine_version = 2},
        {.without_data = 5},
        {.compacted_from = Index(3)},
        {.config = {.owner = {GroupOwner::Kind::kOffsets}}},
        {.configuration = raft::Configuration{.voters = {NodeId(1), NodeId(2)}},
         .has_state = true}}) {
    const auto start = [&](std::uint64_t data_end) {
      return group::encode_remembered(members, producers, Index(10), {Index(data_end), Term(1)},
                                      65'536);
    };
    EXPECT_EQ(last_deleted_data(start(4)), Index(4));
    EXPECT_EQ(last_deleted_data(start(9)).value_or(Index(9)), Index(9));
    for (auto cut = start(4); !cut.empty(); cut.pop_back()) {
      EXPECT_EQ(last_deleted_data(cut).value_or(Index(4)), Index(4));
    }
  }
}

TEST(HistoryTest, TheLastDeletedDataIsReadBesideIdempotentProducers) {
  group::ProducerTable producers(8);
  producers.add({.producer = {ProducerId(1), ProducerEpoch(1)},
                 .kind = BatchKind::kEpoch,
                 .first_sequence = kIdempotentSequence,
                 .first_index = Index(2),
                 .term = Term(1),
                 .count = 1},
                Index(2));
  for (const group::Membership& members : {group::Membership{}, {.without_data = 5}}) {
    const auto start =
        group::encode_remembered(members, producers, Index(10), {Index(4), Term(1)}, 65'536);
    EXPECT_EQ(last_deleted_data(start), Index(4));
  }
}

TEST(HistoryTest, ACommitFindsTheIdOfItsEntry) {
  const auto entry = [](std::uint64_t index, std::uint64_t time_ns) {
    return client::Entry{.index = Index(index), .term = Term(1), .data = {}, .time_ns = time_ns};
  };
  EntryIds ids;
  ids.add(std::vector{entry(5, 50), entry(6, 50), entry(7, 70)});
  EXPECT_EQ(ids.take_before(Index(5)), EntryId{});
  EXPECT_EQ(ids.take_before(Index(6)), (EntryId{Index(5), Term(1), 50}));
  EXPECT_EQ(ids.take_before(Index(8)), (EntryId{Index(7), Term(1), 70}));
  for (std::uint64_t i = 8; i < 20'000; ++i) ids.add(std::vector{entry(i, 10 * i)});
  ids.shrink(Index(20'000));
  const EntryId later = ids.take_before(Index(9));
  EXPECT_GT(later.index, Index(10'000));
  EXPECT_EQ(later.time_ns, 10 * later.index.value());
}

TEST(HistoryTest, AnIdLastsAsLongAsItsOffset) {
  using enum Record::Kind;
  const std::vector<GroupId> logs{GroupId(0)};
  const EntryId id{Index(8), Term(2), 3};
  Record commit{
      .kind = kCommit, .member = 1, .logs = logs, .token = 1, .index = Index(9), .entry = id};
  const std::string bytes = commit.encode();
  EXPECT_TRUE(Record::decode(std::as_bytes(std::span(bytes))) == commit);

  Ledger ledger;
  ledger.apply({.kind = kJoin, .member = 1, .logs = logs, .alone = true}, Index(1));
  ledger.apply(commit, Index(2));
  ledger.apply({.kind = kJoin, .member = 2, .logs = logs, .alone = true}, Index(3));
  const std::string checkpoint = ledger.encode();
  ledger = Ledger::decode(std::as_bytes(std::span(checkpoint))).value();
  EXPECT_EQ(ledger.team("").places.at(logs[0]).entry, id);
  // As a session of version 0.2.0 commits.
  ledger.apply({.kind = kCommit, .member = 2, .logs = logs, .token = 3, .index = Index(20)},
               Index(4));
  EXPECT_EQ(ledger.team("").places.at(logs[0]).entry, EntryId{});
}

}  // namespace
}  // namespace sluice::session
