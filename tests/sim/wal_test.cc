// The writer and the replay of a session, in simulated clusters.
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine/session/fenced_writer.h"
#include "engine/session/outcomes.h"
#include "engine/session/replay.h"
#include "engine/session/slot.h"
#include "tests/sim/placed_cluster.h"
#include "tests/sim/recovery_run.h"
#include "tests/sim/session_process.h"
#include "tests/sim/wal_history.h"

namespace sluice::sim {
namespace {

using client::Batch;
using client::Checkpoint;
using client::Written;
using session::FencedWriter;
using session::Outcome;

constexpr GroupId kWal{2};  // the first group that a test creates
constexpr bool kIsNotClosing = false;

io::Task<Outcome<Index>> open_writer(admin::Cluster& link, std::shared_ptr<FencedWriter>& writer) {
  writer = std::make_shared<FencedWriter>(link, kWal);
  return writer->open();
}

/// Takes the log over at random times, and appends without looking at its failures for a while.
/// Each step is a bundle, in slots that earlier ones have used.
class Primary final : session::Outcomes::Source {
 public:
  /// `holds_futures`: it looks at them only after its next bundle. Otherwise it has callbacks.
  Primary(WalHistory& history, Random random, bool holds_futures)
      : history_(history), random_(random), holds_futures_(holds_futures) {}

  void take_outcomes() {
    outcomes_.publish();
    std::erase_if(held_, [](Held& each) {
      if (each.first.ready()) each.second(each.first.get());
      return !each.first.valid();
    });
  }

  void step(admin::Cluster& link) {
    outcomes_.publish();
    if (opening_.done() && random_.below(writer_ == nullptr || has_failed_ ? 60 : 1500) == 0)
      opening_ = open(link);
    if (writer_ == nullptr) return;
    if (random_.below(3) == 0) {
      for (std::uint64_t left = random_.between(1, 6); left > 0; --left) append();
    }
    if (random_.below(10) == 0) checks_.push_back(check_owner());
    while (!checks_.empty() && checks_.front().done()) checks_.pop_front();
    take_outcomes();
  }

 private:
  using Held = std::pair<Future<Outcome<Written>>, session::Done<Written>>;

  void release(std::uint64_t) override {}
  void give_back(session::SlotPool::Slots& slots) override { pool_.give_back(slots); }

  session::Chore open(admin::Cluster& link) {
    const Index before = history_.acknowledged();
    std::shared_ptr<FencedWriter> writer;
    const Outcome<Index> end = co_await open_writer(link, writer);
    if (!end) co_return;
    history_.require(*end > before, "a writer's end lacks an acknowledged record");
    history_.on_opened(*end);
    writer_ = writer;
    end_ = *end;
    has_failed_ = false;
  }

  void append() {
    const auto records = static_cast<std::uint32_t>(random_.coin() ? 0 : random_.between(1, 9));
    const std::size_t number = history_.given(end_);
    std::string data = history_.give(end_, records);
    const auto done = [this, end = end_, number](const Outcome<Written>& outcome) {
      has_failed_ |= !outcome && end == end_;
      history_.on_outcome(end, number, outcome);
    };
    const std::uint64_t mishap = random_.below(1200);
    if (mishap == 1) data.resize(5000, ' ');  // above the cluster's limit
    const client::EntryOptions options{.records = records};
    auto slot = pool_.take();
    slot->fill({.writer = &writer_, .data = std::as_bytes(std::span(data)), .options = &options});
    auto future = slot->answer_by_future<Written>(nullptr);
    holds_futures_ ? (void)held_.emplace_back(std::move(future), done) : future.then(done);
    session::Append& record = outcomes_.expect(std::move(slot));
    if (mishap == 0) return record.fail(writer_->stop({Errc::kOverloaded, "it is full"}));
    writer_->append(record);
  }

  session::Chore check_owner() {
    const bool is_deposed = history_.newest_end() > end_;
    const auto writer = writer_;
    const Outcome<void> outcome = co_await writer->check_owner();
    history_.require(!outcome || !is_deposed, "a deposed writer passes for the owner");
  }

  WalHistory& history_;
  Random random_;
  const bool holds_futures_;
  session::SlotPool pool_;
  session::Failures failures_of_calls_;
  session::Outcomes outcomes_{*this, failures_of_calls_, nullptr};
  std::vector<Held> held_;
  std::shared_ptr<FencedWriter> writer_;
  Index end_;
  bool has_failed_ = false;
  session::Chore opening_;
  std::deque<session::Chore> checks_;
};

class Standby {
 public:
  Standby(WalHistory& history, Random random) : history_(history), random_(random) {}

  void step(admin::Cluster& link) {
    if (replay_.done()) replay_ = replay(link);
  }
  [[nodiscard]] Index position() const { return at_.index; }
  [[nodiscard]] std::uint64_t ends_seen() const { return ends_seen_; }

 private:
  session::Chore replay(admin::Cluster& link) {
    const Index before = history_.acknowledged();
    const std::uint32_t wait_ms = random_.coin() ? 0 : 100;
    const Outcome<Batch> batch =
        co_await session::replay(link, ends_, kWal, at_, wait_ms, kIsNotClosing);
    if (!batch) co_return history_.require(batch.error().is_temporary(), batch.error().message);
    for (const client::Entry& entry : batch->entries) {
      history_.on_read(entry);
      at_ = entry.checkpoint();
    }
    if (!batch->entries.empty()) co_return;
    history_.require(at_.index >= before, "a replay has ended before an acknowledged record");
    ++ends_seen_;
  }

  WalHistory& history_;
  Random random_;
  Checkpoint at_;
  session::ReplayEnds ends_;
  std::uint64_t ends_seen_ = 0;
  session::Chore replay_;
};

/// The nodes acknowledge from memory, unless a log demands more.
class Rivalry {
 public:
  explicit Rivalry(std::uint64_t seed)
      : scenario_{.seed = seed, .shards = 1, .groups = 2, .faults = {}} {}

  /// Returns the violation.
  std::string run() try {
    begin();
    for (int round = 0; round < 16; ++round) {
      cluster_.sleep(random_.between(100, 900) * kMs);
      disturb();
    }
    for (std::size_t i = 0; i < primaries_.size(); ++i) processes_[i].repeat({});
    // Records of a stopped writer can land until the next opening.
    std::shared_ptr<FencedWriter> last;
    const auto open = [&](admin::Cluster& link) { return open_writer(link, last); };
    cluster_.wait("a last writer opens",
                  [&] { return processes_[0].run<Index>(open).has_value(); });
    cluster_.sleep(2 * SessionProcess::kTimeoutMs * kMs);
    const std::uint64_t seen = standby_.ends_seen();
    cluster_.wait("the standby has the log", [&] { return standby_.ends_seen() > seen + 1; });
    processes_.back().repeat({});
    cluster_.sleep(kSecond);
    for (Primary& each : primaries_) each.take_outcomes();
    history_.check();
    for (SessionProcess& each : processes_) each.end();
    return world_.violation();
  } catch (const IncidentCluster::Ended&) {
    return world_.violation();
  }
  [[nodiscard]] const WalHistory& history() const { return history_; }

 private:
  static constexpr std::size_t kClientMachine = 3;

  void begin() {
    cluster_.config().fsync = FsyncPolicy::from_setting(kFsyncNever);
    nodes_ = cluster_.found(3, /*strict=*/false);
    cluster_.stop_appends();
    cluster_.add_groups(1, /*replicas=*/0);
    for (std::uint64_t i = 0; i < 3; ++i) {
      Primary& primary = primaries_.emplace_back(history_, world_.random_for("primary", i), i == 0);
      processes_.emplace_back(cluster_, i).repeat([&primary](admin::Cluster& link) {
        primary.step(link);
      });
    }
    cluster_.sleep(kSecond);
    processes_.emplace_back(cluster_, 3).repeat([this](admin::Cluster& link) {
      standby_.step(link);
    });
  }

  void disturb() {
    Node& node = *nodes_[random_.below(3)];
    Network& network = cluster_.network();
    const Time length = random_.between(100, 3000) * kMs;
    switch (random_.below(7)) {
      case 0:
        return cluster_.restart(node);
      case 1:
        for (Node* const each : nodes_) each->power_off();
        for (Node* const each : nodes_) {
          network.power_on(each->number());
          each->start();
        }
        return cluster_.sleep(2 * kSecond);
      case 2: {
        Process& primary = processes_[random_.below(3)].process();
        primary.pause();
        cluster_.sleep(length);
        return primary.resume();
      }
      case 3:
        for (Node* const other : nodes_) {
          if (other != &node) cluster_.cut({&node}, {other});
        }
        break;
      case 4:  // requests arrive late
        network.link(kClientMachine, node.number()).latency = random_.between(200, 2500) * kMs;
        break;
      case 5:  // answers do not arrive
        for (Node* const each : nodes_) network.cut(each->number(), kClientMachine);
        break;
      default:
        return cluster_.trim(kWal, standby_.position().next());
    }
    cluster_.sleep(length);
    cluster_.mend();
  }

  Scenario scenario_;
  World world_{scenario_.seed};
  Random random_ = world_.random_for("faults");
  IncidentCluster cluster_{scenario_, world_, /*nodes_max=*/kClientMachine};
  IncidentCluster::Nodes nodes_;
  WalHistory history_{world_};
  std::deque<Primary> primaries_;
  Standby standby_{history_, world_.random_for("standby")};
  std::deque<SessionProcess> processes_;  // of the primaries, and then of the standby
};

TEST(RivalWriters, TheLogHasAPrefixOfEachWriterThroughFaults) {
  const char* const wanted = std::getenv("SLUICE_WAL_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 8;
  std::uint64_t openings = 0, failures = 0, records = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    Rivalry rivalry(seed);
    ASSERT_EQ(rivalry.run(), "") << "seed " << seed;
    openings += rivalry.history().openings();
    failures += rivalry.history().failures();
    records += rivalry.history().acknowledged().value();
  }
  EXPECT_GT(openings, 10 * seeds);
  EXPECT_GT(failures, 10 * seeds);
  EXPECT_GT(records, 1000 * seeds);
}

class ScriptedWriters : public PlacedCluster {
 protected:
  using Writer = std::shared_ptr<FencedWriter>;

  void begin(std::uint32_t nodes) {
    constexpr std::uint32_t kBatchBytes = 4096;
    cluster_.config().batch_bytes_max = kBatchBytes;
    cluster_.config().segment_bytes = 64 * kBatchBytes;
    start(nodes);
    cluster_.stop_appends();
    cluster_.add_groups(1, /*replicas=*/0);
    cluster_.sleep(kSecond);
    client_.emplace(cluster_, 0);
  }
  void TearDown() override {
    if (client_ && !HasFailure()) client_->end();
    PlacedCluster::TearDown();
  }

  Writer open() {
    for (int tries = 0;; ++tries) {
      Writer writer;
      const auto end =
          client_->run<Index>([&](admin::Cluster& link) { return open_writer(link, writer); });
      if (end) return writer;
      cluster_.check(tries < 5, end.error().message);
    }
  }
  Outcome<Written> append(const Writer& writer) {
    return client_->call<Written>([&](admin::Cluster&, auto done) {
      writer->append(session::single_append("a record", done));
    });
  }
  Errc check_owner(const Writer& writer) {
    return code_of(client_->run<void>([&](admin::Cluster&) { return writer->check_owner(); }));
  }
  Outcome<Batch> replay(const Checkpoint& after) {
    session::ReplayEnds ends;
    return client_->run<Batch>([&](admin::Cluster& link) {
      return session::replay(link, ends, kWal, after, /*wait_ms=*/0, kIsNotClosing);
    });
  }
  static Errc code_of(const auto& outcome) { return outcome ? Errc::kOk : outcome.error().code; }

  /// The log is on nodes 4 to 6. It loses all that `lost_part` does.
  void lose(const std::function<void()>& lost_part) {
    cluster_.sleep(kElection);
    node(4).kill();
    lost_part();
    node(5).kill();
    node(6).kill();
    node(4).start();
    cluster_.sleep(2 * kSecond);
    const auto left = run_recovery(cluster_, nodes_, {ids({5, 6})}).left.value();
    cluster_.check(left && left->empty(), left ? "a group has no copy" : left.error().message);
    cluster_.sleep(5 * kSecond);
  }
  void begin_on_three_of_six() {
    begin(6);
    move(kWal, ids({4, 5, 6}));
  }

  std::optional<SessionProcess> client_;
};

TEST_F(ScriptedWriters, AFenceSurvivesATrimAMoveAndRestarts) {
  begin(6);
  const Writer old = open();
  ASSERT_TRUE(append(old));
  const Writer current = open();
  const Written last = append(current).value();
  cluster_.trim(kWal, last.last.next());
  cluster_.sleep(kSecond);
  move(kWal, ids({4, 5, 6}));
  for (Node* const each : nodes_) cluster_.restart(*each);
  cluster_.sleep(3 * kSecond);

  EXPECT_EQ(code_of(append(old)), Errc::kFenced);
  EXPECT_EQ(check_owner(current), Errc::kOk);
  const Written next = append(current).value();
  EXPECT_EQ(replay(last.checkpoint).value().entries.at(0).checkpoint(), next.checkpoint);
  EXPECT_EQ(code_of(replay({})), Errc::kTrimmed);
}

TEST_F(ScriptedWriters, ARecoveryDoesNotReviveADeposedWriter) {
  begin_on_three_of_six();
  const Writer deposed = open();
  ASSERT_TRUE(append(deposed));
  lose([&] { ASSERT_TRUE(append(open())); });
  EXPECT_EQ(check_owner(deposed), Errc::kFenced);
}

/// The recovery's own entry takes the epoch of the first lost opening, and the next writer that of
/// the second one.
class WritersWithOneEpoch : public ScriptedWriters {
 protected:
  Writer lost_writer_beside_a_new_one() {
    begin_on_three_of_six();
    EXPECT_TRUE(append(open()));
    Writer lost;
    lose([&] {
      (void)open();
      lost = open();
      EXPECT_TRUE(append(lost));
    });
    const Writer current = open();
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(append(current));
    return lost;
  }
};

TEST_F(WritersWithOneEpoch, TheRecordOfOneDoesNotPassForARetryOfTheOther) {
  EXPECT_EQ(code_of(append(lost_writer_beside_a_new_one())), Errc::kFenced);
}

TEST_F(WritersWithOneEpoch, OneDoesNotPassForTheOwner) {
  EXPECT_EQ(check_owner(lost_writer_beside_a_new_one()), Errc::kFenced);
}

TEST_F(ScriptedWriters, AReplayReportsACheckpointThatARecoveryHasLost) {
  begin_on_three_of_six();
  const Writer first = open();
  const Checkpoint kept = append(first).value().checkpoint;
  Checkpoint lost;
  lose([&] {
    for (int i = 0; i < 20; ++i) lost = append(first).value().checkpoint;
  });
  EXPECT_EQ(code_of(replay(lost)), Errc::kConflict) << "beyond the end";
  const Writer second = open();
  const Checkpoint next = append(second).value().checkpoint;
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(append(second));
  EXPECT_EQ(code_of(replay(lost)), Errc::kConflict) << "another record has its index";
  lost.term = {};
  EXPECT_EQ(code_of(replay(lost)), Errc::kConflict) << "after a restore it can have the term too";
  EXPECT_EQ(replay(kept).value().entries.at(0).checkpoint(), next);
}

TEST_F(ScriptedWriters, ATrimDoesNotHideThatACheckpointIsLost) {
  begin_on_three_of_six();
  const Writer first = open();
  const Checkpoint kept = append(first).value().checkpoint;
  Checkpoint lost;
  lose([&] { lost = append(first).value().checkpoint; });
  const Written next = append(open()).value();
  cluster_.trim(kWal, next.first);
  cluster_.sleep(kSecond);
  EXPECT_EQ(code_of(replay(lost)), Errc::kConflict);
  EXPECT_EQ(code_of(replay({kept.index, kept.term.next()})), Errc::kConflict);
  EXPECT_EQ(replay(kept).value().entries.at(0).checkpoint(), next.checkpoint);
}

TEST_F(ScriptedWriters, ALogWithAWriterKeepsItsDemand) {
  begin(3);
  ASSERT_TRUE(append(open()));
  EXPECT_EQ(cluster_.ask_members({.change = Change::kSetFsync, .group = kWal}).code,
            Errc::kInvalidRequest);
}

}  // namespace
}  // namespace sluice::sim
