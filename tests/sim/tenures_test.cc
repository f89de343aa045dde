// Owners of a log in simulated clusters: leases that run out at any moment, requests that come
// late, restores, recoveries and copies.
#include "engine/session/tenures.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/group/tenure.h"
#include "engine/session/replay.h"
#include "tests/sim/placed_cluster.h"
#include "tests/sim/recovery_run.h"
#include "tests/sim/session_process.h"
#include "tests/sim/wal_history.h"
#include "tools/backup/copier.h"
#include "wire/checksum.h"
#include "wire/tenure.h"

namespace sluice::sim {
namespace tenures {

using client::AcquireOptions;
using client::LogEndOutcome;
using client::TenureOptions;
using client::Written;
using io::Task;
using session::Outcome;
using Held = std::shared_ptr<session::Claim>;

/// Each session owns one of the logs from kAnchors on, so its heartbeats never end.
constexpr GroupId kLog{2}, kCopy{3}, kAnchors{4};
constexpr std::uint32_t kOwners = 3, kLongLeaseMs = 600'000;
constexpr std::size_t kClientMachine = 8;

Errc code_of(const auto& outcome) { return outcome ? Errc::kOk : outcome.error().code; }

Task<Outcome<LogEndOutcome>> ask(admin::Cluster& link, TenureOptions request) {
  const LogEndOutcome end = co_await link.change_tenure(request);
  if (end.code != Errc::kOk) co_return link.failure(request.group, end.code);
  co_return end;
}

Task<Outcome<LogEndOutcome>> state_of(admin::Cluster& link) {
  const client::LogEndOptions question{.group = kLog, .with_config = true};
  const LogEndOutcome end = co_await link.log_end(question);
  if (end.code != Errc::kOk) co_return link.failure(kLog, end.code);
  co_return end;
}

/// One run of `sluice copy`.
Task<Outcome<void>> copy_log(admin::Cluster& link) {
  namespace backup = tools::backup;
  backup::Endpoint at(link, "--cluster");
  const backup::LogAt source{at, kLog}, target{at, kCopy};
  const ClusterId cluster = cluster_id_of("sim");
  try {
    const LogEndOutcome end = co_await source.ask_end(kNoProducer);
    backup::Copier copier(source, {cluster, kLog}, target, cluster, Index(), Index());
    copier.prepare_to_end();
    while (!copier.has_reached(end.commit_index)) {
      (void)co_await copier.step(end.commit_index);
      co_await copier.copy_token(end.last_token);
    }
  } catch (const tools::Failure& failure) {
    co_return session::refusal(Errc::kConflict, failure.what());
  }
  co_return Outcome<void>();
}

/// A process with the part of a session that owns logs.
class Owner {
 public:
  Owner(IncidentCluster& cluster, std::uint64_t number) : process(cluster, number) {}

  session::Tenures& at(admin::Cluster& link) {
    return tenures_ ? *tenures_ : tenures_.emplace(link);
  }

  Outcome<Held> acquire(const AcquireOptions& options, GroupId group = kLog) {
    return process.run<Held>(
        [&](admin::Cluster& link) { return at(link).acquire(group, options); });
  }
  /// Does not wait: see has_acquired().
  void begin_acquiring(const AcquireOptions& options) {
    (void)process.call<void>([&](admin::Cluster& link, auto done) {
      acquiring_ = at(link).acquire(kLog, options);
      done({});
    });
  }
  [[nodiscard]] bool has_acquired() const { return acquiring_.done(); }
  Outcome<Held> acquired() { return acquiring_.result(); }

  Outcome<Held> reopen(const Held& claim) {
    return process.run<Held>([&](admin::Cluster& link) { return at(link).reopen(claim); });
  }
  Errc release(const Held& claim) {
    return code_of(
        process.run<void>([&](admin::Cluster& link) { return at(link).release(claim); }));
  }
  Outcome<Written> append(const Held& claim, const std::string& text = "a record") {
    return process.call<Written>([&](admin::Cluster&, auto done) {
      claim->writer->append(session::single_append(text, done));
    });
  }
  Errc trim(Sequence writer, Index first) {
    return code_of(process.run<Index>(
        [&](admin::Cluster& link) { return admin::trim(link, kLog, first, writer); }));
  }
  Errc set_options(Sequence writer, std::uint64_t bytes) {
    const client::GroupOptionsChange change{.consumer_bytes_max = bytes};
    return code_of(process.run<GroupOptions>(
        [&](admin::Cluster& link) { return admin::set_options(link, kLog, change, writer); }));
  }
  Errc delete_log(Sequence writer) {
    return code_of(process.run<void>(
        [&](admin::Cluster& link) { return admin::delete_group(link, kLog, writer); }));
  }
  LogEndOutcome send(const TenureOptions& request) {
    return process.run<LogEndOutcome>([&](admin::Cluster& link) { return ask(link, request); })
        .value();
  }
  LogEndOutcome state() {
    for (int tries = 0;; ++tries) {
      const Outcome<LogEndOutcome> found = process.run<LogEndOutcome>(&state_of);
      if (found || tries == 5) return found.value();
    }
  }

  SessionProcess process;

 private:
  std::optional<session::Tenures> tenures_;
  Task<Outcome<Held>> acquiring_;
};

class Owners : public PlacedCluster {
 protected:
  /// With six nodes the log is on the last three.
  void begin(std::uint32_t nodes = 3) {
    cluster_.config().segment_bytes = 256u << 10;
    start(nodes);
    cluster_.stop_appends();
    cluster_.add_groups(2 + kOwners, /*replicas=*/0);
    if (nodes == 6) move(kLog, ids({4, 5, 6}));
    cluster_.sleep(kSecond);
    for (std::uint32_t i = 0; i < kOwners; ++i) {
      const AcquireOptions anchor{.owner = "anchor", .lease_ms = 300};
      (void)owners_.emplace_back(cluster_, i)
          .acquire(anchor, GroupId(kAnchors.value() + i))
          .value();
    }
  }
  void TearDown() override {
    for (Owner& each : owners_) {
      if (each.process.process().paused()) each.process.process().resume();
      if (!HasFailure()) each.process.end();
    }
    PlacedCluster::TearDown();
  }

  Owner& a() { return owners_[0]; }
  Owner& b() { return owners_[1]; }
  static AcquireOptions now(const char* owner, std::uint32_t lease_ms = kLongLeaseMs) {
    return {.owner = owner, .lease_ms = lease_ms, .wait_ms = 0};
  }
  static AcquireOptions forced(const char* owner) {
    return {.owner = owner, .lease_ms = kLongLeaseMs, .force = true};
  }
  static const group::Group& log_at(const Node& at) {
    const auto all = at.shards()[kLog.value() % at.shards().size()]->groups().all();
    return **std::ranges::find(all, kLog, [](const auto& each) { return each->id; });
  }
  void cut_answers() {
    for (Node* const each : nodes_) cluster_.network().cut(each->number(), kClientMachine);
  }

  /// The log loses all that `lost_part` does.
  void recover_without(const auto& lost_part) {
    cluster_.sleep(kElection);
    node(4).kill();
    cluster_.sleep(2 * kSecond);
    lost_part();
    node(5).kill();
    node(6).kill();
    node(4).start();
    cluster_.sleep(2 * kSecond);
    const auto left = run_recovery(cluster_, nodes_, {ids({5, 6})}).left.value();
    cluster_.check(left && left->empty(), left ? "a group has no copy" : left.error().message);
    cluster_.sleep(5 * kSecond);
    nodes_.resize(4);
  }

  /// Likewise, because old disks come back to all nodes.
  void roll_back_without(const auto& lost_part) {
    std::vector<std::shared_ptr<const Disk::Backup>> disks;
    for (Node* const each : nodes_) each->power_off();
    for (Node* const each : nodes_) {
      disks.push_back(each->machine().disk->backup());
      cluster_.network().power_on(each->number());
    }
    for (Node* const each : nodes_) each->start();
    cluster_.sleep(4 * kSecond);
    lost_part();
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      (void)cluster_.change_disk(*nodes_[i], disks[i].get());
      nodes_[i]->has_had_old_copy = true;
    }
    for (Node* const each : nodes_) each->start();
    cluster_.sleep(4 * kSecond);
  }

  std::deque<Owner> owners_;
};

TEST_F(Owners, NobodyTakesTheLogOfALivingOwner) {
  begin();
  const Held first = a().acquire(now("a", 1000)).value();
  const Held own = a().reopen(first).value();
  EXPECT_EQ(own->token, first->token);
  const Index end = a().state().commit_index;
  EXPECT_EQ(code_of(b().acquire({.owner = "b", .wait_ms = 4000})), Errc::kConflict);
  EXPECT_EQ(
      code_of(b().process.run<Held>([&](admin::Cluster& link) { return b().at(link).open(kLog); })),
      Errc::kConflict);
  EXPECT_EQ(b().state().commit_index, end) << "a lease writes nothing";
  EXPECT_EQ(b().state().tenure.owner, "a");

  cluster_.restart(cluster_.leader_of(kLog, nodes_));
  EXPECT_EQ(code_of(b().acquire({.owner = "b", .wait_ms = 8000})), Errc::kConflict);
  EXPECT_TRUE(a().append(own));
}

TEST_F(Owners, AStandbyTakesOverOneLeaseAfterTheOwnerFallsSilent) {
  begin();
  const Held old = a().acquire(now("a", 1000)).value();
  b().begin_acquiring({.owner = "b"});
  cluster_.sleep(2 * kSecond);
  a().process.process().pause();
  EXPECT_FALSE(cluster_.happens(800 * kMs, [&] { return b().has_acquired(); }));
  ASSERT_TRUE(cluster_.happens(300 * kMs, [&] { return b().has_acquired(); }));
  EXPECT_GT(b().acquired().value()->token, old->token);
  a().process.process().resume();
  EXPECT_EQ(code_of(a().append(old)), Errc::kFenced);
}

TEST_F(Owners, AReleaseHandsOverAtOnceAndAfterTheAppendsSoFar) {
  begin();
  const Held old = a().acquire(now("a")).value();
  b().begin_acquiring({.owner = "b", .lease_ms = kLongLeaseMs});
  cluster_.sleep(kSecond);
  std::uint32_t acknowledged = 0;
  const auto count = [&](const Outcome<Written>& written) { acknowledged += written.has_value(); };
  EXPECT_TRUE(a().process.run<void>([&](admin::Cluster& link) {
    for (int i = 0; i < 50; ++i)
      old->writer->append(session::single_append(std::string(3000, 'x'), count));
    return a().at(link).release(old);
  }));
  EXPECT_EQ(acknowledged, 50u);
  ASSERT_TRUE(cluster_.happens(100 * kMs, [&] { return b().has_acquired(); }));
  EXPECT_EQ(b().acquired().value()->token, old->token + 1);
}

TEST_F(Owners, ADeposedOwnerNeitherReopensNorReleases) {
  begin();
  const Held old = a().acquire(now("a")).value();
  const Held next = b().acquire(forced("b")).value();
  EXPECT_EQ(code_of(a().reopen(old)), Errc::kFenced);
  EXPECT_EQ(a().release(old), Errc::kOk);
  EXPECT_TRUE(b().append(next));
}

TEST_F(Owners, AWriterHasOneSuccessorAndDoesNotReleaseIt) {
  begin();
  const Held old = a().acquire(now("a")).value();
  cut_answers();
  EXPECT_FALSE(a().reopen(old));
  cluster_.mend();
  cluster_.sleep(3 * kSecond);
  const Outcome<Held> next = a().reopen(old);
  ASSERT_TRUE(next) << "its own first try has come between";
  EXPECT_EQ(code_of(a().reopen(old)), Errc::kFenced);
  EXPECT_EQ(a().release(old), Errc::kOk);
  EXPECT_TRUE(a().append(*next));
}

TEST_F(Owners, ALateAcquisitionIsNotGranted) {
  begin();
  TenureOptions request{.group = kLog,
                        .opening = writer_token(1),
                        .owner = "late",
                        .lease_ms = kLongLeaseMs,
                        .force = true};
  const LogEndOutcome granted = a().send(request);
  EXPECT_EQ(granted.opening, request.opening);
  const Held next = b().acquire(forced("b")).value();
  EXPECT_EQ(a().send(request).opening, next->opening) << "a second time";

  request.opening = writer_token(2);
  request.last_token = next->token;
  (void)a().send({.change = TenureOptions::Change::kRelease,
                  .group = kLog,
                  .opening = request.opening,
                  .token_min = next->token + 1});
  EXPECT_EQ(a().send(request).tenure.token, next->token) << "after its client has given it up";
  EXPECT_TRUE(b().append(next));
}

TEST_F(Owners, ASessionReleasesWhatItsProgramDoesNotUse) {
  begin();
  (void)a().state();
  cut_answers();
  EXPECT_FALSE(a().acquire(now("unknown")));
  ASSERT_EQ(group::tenure_record(log_at(cluster_.leader_of(kLog, nodes_))).owner, "unknown");
  cluster_.mend();
  const AcquireOptions patient{.owner = "next", .lease_ms = 1000, .wait_ms = 8000};
  cluster_.sleep(3 * kSecond);

  const Held failed = b().acquire(patient).value();
  EXPECT_EQ(code_of(b().append(failed, std::string(5000, 'x'))), Errc::kTooLarge);
  EXPECT_EQ(code_of(a().acquire({.owner = "early", .wait_ms = 700})), Errc::kConflict);

  const Held dropped = a().acquire(patient).value();
  (void)a().process.call<void>([&](admin::Cluster& link, auto done) {
    a().at(link).drop(dropped);
    done({});
  });
  EXPECT_TRUE(b().acquire(patient));
}

TEST_F(Owners, OnlyTheWriterChangesALogThatIsAcquired) {
  begin();
  const Held old = a().acquire(now("a")).value();
  const Index last = a().append(old).value().last;
  const Held own = b().acquire(forced("b")).value();
  for (const Sequence other : {old->opening, kNoWriter}) {
    EXPECT_EQ(a().trim(other, last), Errc::kFenced);
    EXPECT_EQ(a().set_options(other, 1024), Errc::kFenced);
    EXPECT_EQ(a().delete_log(other), Errc::kFenced);
  }
  EXPECT_EQ(b().trim(own->opening, last), Errc::kOk);
  EXPECT_EQ(b().set_options(own->opening, 1024), Errc::kOk);

  EXPECT_EQ(b().trim(own->opening, b().append(own).value().last), Errc::kOk);
  cluster_.sleep(3 * kSecond);  // until all nodes have stored the trim
  for (Node* const each : nodes_) cluster_.restart(*each);
  cluster_.sleep(3 * kSecond);
  EXPECT_EQ(a().state().tenure.token, own->token) << "the start of the log has it";
  EXPECT_EQ(b().release(own), Errc::kOk);
  EXPECT_EQ(a().delete_log(kNoWriter), Errc::kOk);
}

TEST_F(Owners, ATakeoverFencesTrimsBeforeItIsCommitted) {
  begin();
  const Held old = a().acquire(now("a")).value();
  const Index last = a().append(old).value().last;
  Node& leader = cluster_.leader_of(kLog, nodes_);
  for (Node* const each : nodes_) {
    if (each != &leader)
      cluster_.network().link(leader.number(), each->number()).latency = 100 * kMs;
  }
  b().begin_acquiring(forced("b"));
  cluster_.wait("it is proposed",
                [&] { return group::opening_of(log_at(leader)) != old->opening; });
  EXPECT_EQ(a().trim(old->opening, last), Errc::kFenced);
  cluster_.wait("it is committed", [&] { return b().has_acquired(); });
}

TEST_F(Owners, ANodeThatCannotHearCountsNoSilence) {
  begin();
  (void)a().acquire(now("a", 5000)).value();
  cluster_.sleep(kSecond);
  Node& deaf = node(1);
  const auto left_ms = [&] { return deaf.shards()[0]->leases().left_ms(log_at(deaf)); };
  cluster_.network().cut(kClientMachine, deaf.number());
  deaf.pause();
  cluster_.sleep(10 * kSecond);
  deaf.resume();
  cluster_.sleep(100 * kMs);
  EXPECT_GT(left_ms(), 0u) << "after a pause";
  cluster_.cut({&deaf}, {&node(2), &node(3)});
  cluster_.sleep(10 * kSecond);
  EXPECT_GT(left_ms(), 0u) << "without a majority";
  cluster_.mend();
}

TEST_F(Owners, HeartbeatsThatWaitBehindAppendsKeepTheLease) {
  begin();
  const Held own = a().acquire(now("a", 400)).value();
  b().begin_acquiring({.owner = "b"});
  cluster_.sleep(kSecond);
  // It outlasts the lease, but not the time-out of the appends.
  const auto stall_end = world_.now() + 1500 * kMs;
  for (Node* const each : nodes_) each->machine().disk_stalled_until = stall_end;
  (void)a().process.call<void>([&](admin::Cluster&, auto done) {
    for (int i = 0; i < 2000; ++i)
      own->writer->append(session::single_append(std::string(1000, 'x'), [](auto) {}));
    done({});
  });
  cluster_.sleep(6 * kSecond);
  EXPECT_FALSE(b().has_acquired());
  EXPECT_EQ(code_of(a().append(own)), Errc::kOk);
}

TEST_F(Owners, BeforeTheUpgradeAWriterWorksWithoutATenure) {
  nodes_ = cluster_.found(3, /*strict=*/false, /*with_features=*/false);
  cluster_.stop_appends();
  cluster_.add_groups(1, /*replicas=*/0);
  cluster_.sleep(kSecond);
  owners_.emplace_back(cluster_, 0);
  EXPECT_EQ(code_of(a().acquire(now("a"))), Errc::kVersionInactive);
  const Held old =
      a().process.run<Held>([&](admin::Cluster& link) { return a().at(link).open(kLog); }).value();
  const Held own = a().reopen(old).value();
  EXPECT_EQ(a().trim(old->opening, a().append(own).value().last), Errc::kFenced);
  EXPECT_EQ(a().release(own), Errc::kOk);
  EXPECT_FALSE(log_at(cluster_.leader_of(kLog, nodes_)).config.needs_record());
}

TEST(Leases, TheLongestSilentHoldersAreForgotten) {
  serving::Leases leases;
  for (std::uint64_t session = 0; session <= serving::Leases::kHoldersMax; ++session) {
    leases.hear({.session = session});
    leases.advance(1);
  }
  EXPECT_EQ(leases.left_ms({.session = 0}, 1000), 1000u) << "its silence begins again";
  EXPECT_EQ(leases.left_ms({.session = serving::Leases::kHoldersMax - 2000}, 1000), 0u);
  EXPECT_EQ(leases.left_ms({.session = serving::Leases::kHoldersMax}, 1000), 999u);
  EXPECT_EQ(leases.left_ms({"another user", serving::Leases::kHoldersMax}, 1000), 1000u);
}

TEST_F(Owners, TokensRiseThroughARecoveryAndInACopy) {
  begin(6);
  const Held first = a().acquire(now("a")).value();
  Held lost;
  recover_without([&] { lost = b().acquire(forced("b")).value(); });
  (void)a().state();
  (void)b().state();
  EXPECT_EQ(code_of(a().reopen(first)), Errc::kFenced);
  EXPECT_EQ(code_of(b().reopen(lost)), Errc::kFenced);
  const Held next = a().acquire(now("a")).value();
  EXPECT_GT(next->token, lost->token);

  ASSERT_TRUE(a().append(next));
  ASSERT_TRUE(b().process.run<void>(&copy_log));
  const Held not_copied = b().acquire(forced("b")).value();
  EXPECT_GT(a().acquire(now("a"), kCopy).value()->token, not_copied->token);
}

TEST_F(Owners, TokensRiseThroughAnAcceptedLoss) {
  begin();
  (void)a().acquire(now("a")).value();
  Held lost;
  roll_back_without([&] {
    (void)b().state();
    lost = b().acquire(forced("b")).value();
    for (Node* const each : nodes_) each->next_config().accept_data_loss = true;
  });
  EXPECT_GT(owners_.emplace_back(cluster_, kOwners).acquire(forced("c")).value()->token,
            lost->token);
}

TEST_F(Owners, AnElectionThatNeedsAllVotesSkipsTokensAndKeepsTheOwner) {
  cluster_.config().strict_start = true;
  begin();
  const Held own = a().acquire(now("a")).value();
  for (Node* const each : nodes_) each->kill();
  for (Node* const each : nodes_) each->start();
  cluster_.sleep(10 * kSecond);
  EXPECT_EQ(b().state().tenure.token, own->token);
  EXPECT_GT(b().acquire(forced("b")).value()->token, own->token + kLostTokensMax);
}

// --- random histories ----------------------------------------------------------------------------

/// What the rivals were told since the log last lost its end.
struct Era {
  explicit Era(World& world) : records(world) {}

  struct Opening {
    std::uint64_t token = 0;
    Index parent;  // the end of the writer that was reopened; 0: it was acquired
  };
  void check_order() {
    for (auto each = openings.begin(); each != openings.end() && std::next(each) != openings.end();
         ++each) {
      const Opening& next = std::next(each)->second;
      if (next.parent == Index{}) {
        records.require(next.token > each->second.token, "a token has not risen");
      } else {
        records.require(next.parent == each->first && next.token == each->second.token,
                        "a writer was reopened although another one came between");
      }
    }
  }

  WalHistory records;
  std::map<Index, Opening> openings;  // by their ends
  Index trimmed;                      // the highest that a writer asked for before it was deposed
};

struct Story {
  std::deque<Era> eras;
  std::uint64_t told_token = 0;  // the highest
  Index read;                    // by the checker, so a trim may pass it
  std::uint64_t acquisitions = 0, reopenings = 0, fenced_changes = 0;
};

/// Makes random calls, also with writers that have failed long ago.
class Rival {
 public:
  Rival(Owner& owner, Story& story, Random random)
      : owner_(owner), story_(story), random_(random) {}

  void step(admin::Cluster& link) {
    std::erase_if(chores_, [](const session::Chore& each) { return each.done(); });
    if (is_leaving) return drop(link);
    if (opening_.done() && random_.below(claim_ == nullptr ? 20 : 400) == 0)
      opening_ = acquire(link);
    if (claim_ == nullptr) return;
    const bool has_stopped = claim_->writer->has_stopped();
    if (opening_.done() && random_.below(has_stopped ? 40 : 150) == 0) opening_ = reopen(link);
    if (random_.below(8) == 0) append();
    if (random_.below(60) == 0) chores_.push_back(change(link));
    if (random_.below(500) == 0) chores_.push_back(release(link));
    if (random_.below(has_stopped ? 200 : 1000) == 0) drop(link);
  }
  [[nodiscard]] bool is_idle() const {
    return opening_.done() && chores_.empty() && claim_ == nullptr;
  }

  bool is_leaving = false;

 private:
  void drop(admin::Cluster& link) {
    if (claim_ != nullptr && opening_.done()) owner_.at(link).drop(std::exchange(claim_, nullptr));
  }

  void take(admin::Cluster& link, const Held& claim, Index parent) {
    if (claim_ != nullptr) owner_.at(link).drop(claim_);
    claim_ = claim;
    era_ = &story_.eras.back();
    era_->records.on_opened(claim->end);
    era_->openings[claim->end] = {claim->token, parent};
    story_.told_token = std::max(story_.told_token, claim->token);
  }

  session::Chore acquire(admin::Cluster& link) {
    const AcquireOptions options{.owner = "rival",
                                 .lease_ms = static_cast<std::uint32_t>(random_.between(100, 1500)),
                                 .wait_ms = static_cast<std::uint32_t>(random_.below(1500)),
                                 .force = random_.below(6) == 0};
    const std::uint64_t told = story_.told_token;
    const Outcome<Held> claim = co_await owner_.at(link).acquire(kLog, options);
    if (!claim) co_return;
    take(link, *claim, Index());
    era_->records.require(claim_->token > told, "a token was given again");
    ++story_.acquisitions;
  }

  session::Chore reopen(admin::Cluster& link) {
    const Held old = claim_;
    const Outcome<Held> claim = co_await owner_.at(link).reopen(old);
    if (!claim) co_return;
    era_->records.require(era_ == &story_.eras.back(), "a writer has survived a loss");
    take(link, *claim, old->end);
    ++story_.reopenings;
  }

  session::Chore release(admin::Cluster& link) {
    const Held claim = claim_;
    (void)co_await owner_.at(link).release(claim);
  }

  void append() {
    WalHistory& records = era_->records;
    const std::size_t number = records.given(claim_->end);
    const auto done = [&records, end = claim_->end, number](const Outcome<Written>& outcome) {
      records.on_outcome(end, number, outcome);
    };
    claim_->writer->append(session::single_append(records.give(claim_->end, 0), done));
  }

  /// A deposed writer asks for more than any other one, so its success shows.
  session::Chore change(admin::Cluster& link) {
    Era& era = story_.eras.back();
    const bool is_deposed = era_ != &era || era.records.newest_end() > claim_->end;
    const Sequence writer = claim_->opening;
    if (random_.coin()) {
      const client::GroupOptionsChange wanted{.consumer_bytes_max = random_.between(1, 1000) << 10};
      const Outcome<GroupOptions> set = co_await admin::set_options(link, kLog, wanted, writer);
      era.records.require(!set || !is_deposed, "a deposed writer has changed the options");
      story_.fenced_changes += code_of(set) == Errc::kFenced;
      co_return;
    }
    const Index first = is_deposed ? story_.read : Index(story_.read.value() / 2);
    if (!is_deposed) era.trimmed = std::max(era.trimmed, first);
    const Outcome<Index> kept = co_await admin::trim(link, kLog, first, writer);
    era.records.require(!kept || *kept <= std::max(era.trimmed, Index(1)),
                        "a deposed writer has trimmed the log");
    story_.fenced_changes += code_of(kept) == Errc::kFenced;
  }

  Owner& owner_;
  Story& story_;
  Random random_;
  Held claim_;
  Era* era_ = nullptr;  // of claim_
  session::Chore opening_;
  std::vector<session::Chore> chores_;
};

class RivalOwners : public Owners, public ::testing::WithParamInterface<std::uint64_t> {
 protected:
  void SetUp() override {
    begin(6);
    story_.eras.emplace_back(world_);
    for (std::uint32_t i = 0; i < kOwners; ++i) {
      Rival& rival = rivals_.emplace_back(owners_[i], story_,
                                          world_.random_for("rival", GetParam() * kOwners + i));
      owners_[i].process.repeat([&rival](admin::Cluster& link) { rival.step(link); });
    }
    connect_checker();
  }

  /// A client does not go back to an earlier end of a log.
  void connect_checker() { checker_ = &owners_.emplace_back(cluster_, owners_.size()); }

  void disturb(int rounds) {
    for (; rounds > 0; --rounds) {
      cluster_.sleep(random_.between(200, 1200) * kMs);
      Node& target = *nodes_[random_.between(3, nodes_.size() - 1)];
      const Time length = random_.between(100, 3000) * kMs;
      switch (random_.below(7)) {
        case 0:
          cluster_.restart(target);
          break;
        case 1:  // all leases run out, whatever the owners do
          for (int i = 0; i < 20; ++i, cluster_.sleep(20 * kMs)) {
            for (Node* const each : nodes_) {
              if (IncidentCluster::admission_of(*each)) each->shards()[0]->leases().advance(2000);
            }
          }
          break;
        case 2: {
          Process& rival = owners_[random_.below(kOwners)].process.process();
          rival.pause();
          cluster_.sleep(length);
          rival.resume();
          break;
        }
        case 3:
          for (Node* const other : nodes_) {
            if (other != &target) cluster_.cut({&target}, {other});
          }
          break;
        case 4:  // requests arrive late
          cluster_.network().link(kClientMachine, target.number()).latency = length;
          break;
        case 5:
          cut_answers();
          break;
        default:
          read_to_end();
      }
      cluster_.sleep(length);
      cluster_.mend();
    }
  }

  /// Returns false if it has to be repeated.
  bool read_to_end() {
    const bool is_closing = false;
    for (session::ReplayEnds ends;;) {
      const auto batch = checker_->process.run<client::Batch>([&](admin::Cluster& link) {
        return session::replay(link, ends, kLog, position_, /*wait_ms=*/0, is_closing);
      });
      cluster_.check(batch || batch.error().is_temporary(), batch ? "" : batch.error().message);
      if (!batch || batch->entries.empty()) return batch.has_value();
      for (const client::Entry& entry : batch->entries) {
        story_.eras.back().records.on_read(entry);
        position_ = entry.checkpoint();
      }
      story_.read = position_.index;
      // The rivals do not stop appending.
      if (!rivals_[0].is_leaving) return false;
    }
  }

  /// The sessions go on with their heartbeats, so they must have released the log.
  void end_era() {
    for (Rival& each : rivals_) each.is_leaving = true;
    cluster_.wait("the rivals have left",
                  [&] { return std::ranges::all_of(rivals_, &Rival::is_idle); });
    cluster_.sleep(5 * kSecond);
    (void)checker_->state();
    const Outcome<Held> last = checker_->acquire({.owner = "checker", .wait_ms = 10'000});
    cluster_.check(last.has_value(), last ? "" : "the log stays taken: " + last.error().message);
    cluster_.check((*last)->token > std::exchange(story_.told_token, (*last)->token),
                   "a token was given again");
    cluster_.check(checker_->release(*last) == Errc::kOk, "a release has failed");
    for (int tries = 0; !read_to_end(); ++tries)
      cluster_.check(tries < 5, "the log cannot be read");
    story_.eras.back().records.check();
    story_.eras.back().check_order();
  }

  void begin_era(Index trimmed) {
    story_.eras.emplace_back(world_).trimmed = trimmed;
    for (Rival& each : rivals_) each.is_leaving = false;
  }

  /// Lets the rivals make a history that `lose` takes from the log again.
  void lose_an_era(const auto& lose) {
    const client::Checkpoint kept = position_;
    const Index trimmed = story_.eras.back().trimmed;
    lose([&] {
      begin_era(trimmed);
      cluster_.sleep(random_.between(1, 4) * kSecond);
      end_era();
    });
    position_ = kept;
    story_.read = kept.index;
    begin_era(trimmed);
  }

  /// `sluice restore` writes real files. Here old disks get the two entries that it adds, before
  /// any rival comes.
  void restore_without(const auto& lost_part) {
    roll_back_without(lost_part);
    connect_checker();
    const LogEndOutcome found = checker_->state();
    TenureOptions entries{
        .change = TenureOptions::Change::kRelease, .group = kLog, .opening = found.opening};
    (void)checker_->send(entries);
    entries.token_min = tenure_after_loss(found.last_token).last_token;
    (void)checker_->send(entries);
  }

  Random random_ = world_.random_for("faults", GetParam());
  Story story_;
  std::deque<Rival> rivals_;
  Owner* checker_ = nullptr;
  client::Checkpoint position_;
};

TEST_P(RivalOwners, OneOwnsTheLogAtATimeThroughFaultsRestoresRecoveriesAndCopies) {
  disturb(14);
  end_era();
  lose_an_era([this](const auto& lost_part) { restore_without(lost_part); });
  disturb(6);
  end_era();
  lose_an_era([this](const auto& lost_part) {
    recover_without(lost_part);
    connect_checker();
  });
  disturb(4);
  end_era();
  ASSERT_TRUE(checker_->process.run<void>(&copy_log));
  EXPECT_GT(checker_->acquire(now("checker"), kCopy).value()->token, story_.told_token);
  EXPECT_GT(story_.acquisitions, 10u);
  EXPECT_GT(story_.reopenings, 5u);
  EXPECT_GT(story_.fenced_changes, 3u);
  for (std::uint32_t i = 0; i < kOwners; ++i) owners_[i].process.repeat({});
}

std::uint64_t seeds() {
  const char* const wanted = std::getenv("SLUICE_WAL_SEEDS");
  return wanted != nullptr ? std::stoull(wanted) : 6;
}

INSTANTIATE_TEST_SUITE_P(Seeds, RivalOwners, ::testing::Range<std::uint64_t>(1, seeds() + 1));

}  // namespace tenures
}  // namespace sluice::sim
