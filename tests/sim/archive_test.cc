// The engine with the archive's own uploader and reader, over a bucket in memory that fails.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "tests/sim/placed_cluster.h"
#include "tests/sim/session_process.h"
#include "tests/tools/memory_bucket.h"
#include "tools/archive/history.h"
#include "tools/archive/uploader.h"
#include "tools/backup/plan.h"

namespace sluice::sim {
namespace archived {

namespace archive = tools::archive;
namespace backup = tools::backup;
namespace objects = tools::objects;

constexpr GroupId kEverywhere{1}, kPlaced{2}, kPlain{3};

/// What tools/archive/node_archive.h is with threads. Its answers are late, and some never come.
class LateArchive final : public Archive {
 public:
  LateArchive(World& world, sim::Node& node, objects::Store& store)
      : world_(world), node_(node), published_(store), records_(store), history_(store, records_) {}

  void tell(const Archive::Node& node) override {
    const auto own = node.members->settings.find(ClusterSetting::kArchive);
    published_.expect(own != node.members->settings.end() ? own->second : 0);
    if (random_.coin()) reload();
  }
  [[nodiscard]] std::optional<segments::TrimPoint> end_of(GroupId group) const override {
    return published_.get() != nullptr ? published_.get()->end_of(group) : std::nullopt;
  }
  [[nodiscard]] bool has_deletion(GroupId group) const override {
    return published_.get() != nullptr && published_.get()->has_deletion(group);
  }
  void ask(const HistoryQuestion& question, std::function<void(HistoryAnswer)> done) override {
    const Time delay = random_.below(16) == 0 ? 700 * kMs : random_.below(20 * kMs);
    world_.after(delay, [this, question, done = std::move(done), starts = node_.starts()] {
      if (node_.starts() == starts && node_.state() == sim::Node::State::kUp)
        done(answer(question));
    });
  }

 private:
  void reload() try { published_.reload(); } catch (const tools::Failure& why) {
    world_.trace(node_.name(), why.what());
  }

  HistoryAnswer answer(HistoryQuestion question) try {
    question.reads_on = false;  // no thread fetches ahead
    published_.reload();
    return published_.get() != nullptr ? history_.answer(*published_.get(), question)
                                       : HistoryAnswer{};
  } catch (const objects::StoreFailure&) {
    return {};
  } catch (const tools::Failure& why) {
    world_.report(why.what());
    return {};
  }

  World& world_;
  sim::Node& node_;
  Random random_ = world_.random_for("archive", node_.number());
  archive::Published published_;
  archive::RecordCache records_;
  archive::History history_;
};

class Archived : public PlacedCluster {
 protected:
  void SetUp() override {
    start(4);
    cluster_.add_groups(2, /*replicas=*/0);
    move(kPlaced, ids({1, 2, 3}));
    restart_all(/*with_archive=*/true);
    uploads_.emplace(cluster_, 0).repeat([this](admin::Cluster& link) { upload(link); });
    operator_.emplace(cluster_, 1);
    configure({{ClusterSetting::kArchiveEveryNs, kSecond}});
    wait_for_run();
  }
  void TearDown() override {
    pause_uploads();
    if (!HasFailure() && world_.violation().empty()) {
      uploads_->end();
      operator_->end();
    }
    PlacedCluster::TearDown();
  }

  template <class T, class Begin>
  void must(Begin begin) {
    const session::Outcome<T> outcome = operator_->run<T>(begin);
    cluster_.check(outcome.has_value(), outcome ? "" : outcome.error().message);
  }
  void configure(const ClusterSettings& settings) {
    must<client::MembersOutcome>(
        [&](admin::Cluster& link) { return admin::configure(link, {.settings = settings}); });
  }
  void limit(GroupId group) {
    must<void>([=](admin::Cluster& link) {
      return admin::set_local_limits(link, group, {1024, Retention::kAll});
    });
  }

  // --- the uploader ------------------------------------------------------------------------------

  void upload(admin::Cluster& link) {
    if (is_paused_) uploader_.reset();
    if (is_paused_ || world_.now() < next_run_) return;
    const Time began = world_.now();
    try {
      const auto on_notice = [this](const Notice& notice) {
        if (notice.event == "archive_gap") world_.report("a gap: " + notice.line());
      };
      if (!uploader_)
        uploader_.emplace(
            store_, written_, link,
            archive::Uploader::Options{true, [this] { return is_paused_; }, on_notice});
      problem_ = uploader_->run().problem;
      uploader_->tidy();
      if (problem_.empty()) archived_until_ = began;
    } catch (const std::exception& why) {
      problem_ = why.what();
      uploader_.reset();
    }
    if (!problem_.empty()) world_.trace("uploader", problem_);
    next_run_ = world_.now() + 300 * kMs;
  }
  void wait_for_run() {
    is_paused_ = false;
    const Time now = world_.now();
    cluster_.check(cluster_.happens(60 * kSecond, [&] { return archived_until_ > now; }),
                   "no run ends: " + problem_);
  }
  void pause_uploads() {
    is_paused_ = true;
    if (world_.violation().empty()) cluster_.wait("the uploader ends", [&] { return !uploader_; });
  }

  // --- the nodes ---------------------------------------------------------------------------------

  void restart_all(bool with_archive) {
    for (Node* const each : nodes_) {
      each->kill();
      archives_.push_back(std::make_shared<LateArchive>(world_, *each, store_));
      each->next_config().archive = with_archive ? archives_.back() : nullptr;
      each->start();
    }
    cluster_.sleep(5 * kElection);
  }
  void cut_power(Node& node) {
    node.power_off();
    cluster_.network().power_on(node.number());
    node.start();
  }
  static const group::Group* copy_at(const Node& node, GroupId group) {
    if (IncidentCluster::raft_of(node, group) == nullptr) return nullptr;
    const auto all = node.shards()[group.value() % node.shards().size()]->groups().all();
    return std::ranges::find(all, group, &group::Group::id)->get();
  }
  const group::Group& leader_of(GroupId group) {
    return *copy_at(cluster_.leader_of(group, nodes_), group);
  }
  void wait_until_evicted(GroupId group) {
    const Index end = leader_of(group).raft.commit_index();
    cluster_.wait("the entries leave the disks", [&] {
      return std::ranges::all_of(nodes_, [&](const Node* each) {
        const group::Group* const copy = copy_at(*each, group);
        return copy == nullptr || copy->index.first_index() > end;
      });
    });
  }
  void trim(GroupId group, Index first) {
    starts_[group] = std::max(starts_[group], first);
    cluster_.trim(group, starts_[group]);
  }
  void trim_half(GroupId group) {
    const group::Group& log = leader_of(group);
    trim(group, log.start() + (log.raft.commit_index() - log.start()) / 2);
  }

  /// Each acknowledged entry behind the last trim can be read, and no node shows an earlier one.
  void check_reads(GroupId group) {
    check_log(group);
    if (starts_.contains(group)) trim(group, {});  // a fault may have dropped it
    cluster_.sleep(3 * kSecond);
    const Index start = leader_of(group).start();
    cluster_.check(start + 64 > starts_[group], "trimmed entries are still there");
    for (const Node* const each : nodes_) {
      const group::Group* const copy = copy_at(*each, group);
      cluster_.check(copy == nullptr || copy->start() == start, "the starts of a log differ");
    }
  }
  /// The last index that a restore would give the log; it has no gap before that.
  Index archived_end(GroupId group) {
    const backup::Goal goal{.time_ns = {}, .only = {group}, .takes_deleted = true};
    const backup::Plan plan = backup::plan_restore(store_, backup::read_manifest(store_), goal);
    cluster_.check(plan.damage.empty() && plan.gaps.empty(), "the archive is not whole");
    return plan.logs.contains(group) ? plan.logs.at(group).last : Index{};
  }

  void step(Random& random) {
    const GroupId group(static_cast<std::uint32_t>(random.between(1, 3)));
    switch (random.below(8)) {
      case 0:
        return cut_power(node(random.between(1, 4)));
      case 1:
        return cluster_.restart(cluster_.leader_of(group, nodes_));
      case 2:
      case 3:
        return trim_half(group);
      case 4:
        bucket_.is_down = !bucket_.is_down && random.coin();
        return;
      case 5:
        bucket_.loses_answers = !bucket_.loses_answers && random.coin();
        return;
      case 6: {
        Ids voters = ids({1, 2, 3, 4});
        voters.erase(voters.begin() + static_cast<std::ptrdiff_t>(random.below(4)));
        return move(kPlaced, voters);
      }
      default:
        return;
    }
  }
  void run_with_faults(int steps, std::uint64_t story) {
    limit(kEverywhere);
    limit(kPlaced);
    Random random = world_.random_for("steps", story);
    for (int left = steps; left > 0; --left) {
      step(random);
      cluster_.sleep(random.between(kSecond / 2, 2 * kSecond));
    }
    bucket_.is_down = bucket_.loses_answers = false;
    cluster_.wait_for_service();
    wait_until_evicted(kEverywhere);
    wait_until_evicted(kPlaced);
    for (const GroupId group : {kEverywhere, kPlaced, kPlain}) {
      check_reads(group);
      const Index end = leader_of(group).raft.commit_index();
      wait_for_run();
      EXPECT_GE(archived_end(group), end);
    }
  }

  using Disks = std::vector<std::shared_ptr<const Disk::Backup>>;
  Disks snapshot_volumes() {
    Disks disks;
    for (Node* const each : nodes_) each->power_off();
    for (Node* const each : nodes_) {
      disks.push_back(each->machine().disk->backup());
      cluster_.network().power_on(each->number());
      each->start();
    }
    return disks;
  }
  void become_clone(const Disks& disks) {
    pause_uploads();
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      (void)cluster_.change_disk(*nodes_[i], disks[i].get());
      nodes_[i]->has_had_old_copy = true;
    }
    for (Node* const each : nodes_) each->start();
    cluster_.sleep(5 * kElection);
  }

  objects::BucketState bucket_;
  objects::MemoryBucket store_{bucket_};
  archive::Published written_{store_};
  std::vector<std::shared_ptr<Archive>> archives_;  // events may still name the old ones
  std::optional<SessionProcess> uploads_, operator_;
  std::optional<archive::Uploader> uploader_;
  std::map<GroupId, Index> starts_;
  std::string problem_;
  Time next_run_ = 0, archived_until_ = 0;
  bool is_paused_ = false;
};

class ArchivedStories : public Archived, public testing::WithParamInterface<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Some, ArchivedStories, testing::Range<std::uint64_t>(0, 2));

TEST_P(ArchivedStories, EachEntryIsReadAndArchivedThroughFaults) {
  run_with_faults(30, GetParam());
}

TEST_P(ArchivedStories, ExpiryAndJoiningKeepTheHistory) {
  configure({{ClusterSetting::kArchiveKeepAgeNs, 8 * kSecond}});
  run_with_faults(30, 100 + GetParam());
  EXPECT_NE(backup::read_manifest(store_).oldest_ns, 0u);
}

TEST_F(Archived, ATrimIntoTheHistoryOutlastsARestart) {
  limit(kEverywhere);
  cluster_.sleep(5 * kSecond);
  wait_until_evicted(kEverywhere);
  restart_all(/*with_archive=*/true);
  check_reads(kEverywhere);
  trim_half(kEverywhere);
  check_reads(kEverywhere);
  restart_all(/*with_archive=*/true);
  check_reads(kEverywhere);
}

TEST_F(Archived, NothingLeavesTheDisksBeforeItIsPublished) {
  limit(kEverywhere);
  for (const bool has_option : {true, false}) {
    pause_uploads();
    restart_all(has_option);
    cluster_.sleep(3 * kSecond);
    trim(kPlain, leader_of(kPlain).raft.commit_index());
    cluster_.sleep(3 * kSecond);
    restart_all(/*with_archive=*/true);
    wait_for_run();
  }
  check_reads(kEverywhere);
}

TEST_F(Archived, ADeletedLogStaysUntilItIsPublished) {
  for (const GroupId group : {kPlaced, kPlain}) {
    pause_uploads();
    cluster_.sleep(kSecond);
    const Index end = leader_of(group).raft.commit_index();
    must<void>([=](admin::Cluster& link) { return admin::delete_group(link, group); });
    cluster_.sleep(2 * kSecond);
    restart_all(/*with_archive=*/true);
    wait_for_run();
    EXPECT_GE(archived_end(group), end);
    cluster_.wait("no node has a copy", [&] { return holders(group).empty(); });
  }
}

TEST_F(Archived, AnOutageIsNoTrim) {
  limit(kEverywhere);
  wait_until_evicted(kEverywhere);
  bucket_.is_down = true;
  const auto read = [](admin::Cluster& link) -> io::Task<session::Outcome<Errc>> {
    const client::ReadOptions first{.group = kEverywhere, .from = Index(1)};
    co_return (co_await link.read(first)).code;
  };
  const Errc code = operator_->run<Errc>(read).value();
  EXPECT_TRUE(code == Errc::kOverloaded || code == Errc::kTimeout) << code_name(code);
  bucket_.is_down = false;
  EXPECT_EQ(operator_->run<Errc>(read).value(), Errc::kOk);
}

TEST_F(Archived, AnIdleCloneDoesNotTakeThePrefix) {
  cluster_.stop_appends();
  cluster_.sleep(kSecond);
  for (Node* const each : nodes_) each->pause();
  Disks disks;
  for (Node* const each : nodes_) disks.push_back(each->machine().disk->backup());
  for (Node* const each : nodes_) each->resume();
  cluster_.sleep(8 * kSecond);
  wait_for_run();
  become_clone(disks);
  const std::string manifest = bucket_.objects.at("manifest");
  is_paused_ = false;
  cluster_.sleep(10 * kSecond);
  EXPECT_TRUE(problem_.contains("sluice archive adopt")) << problem_;
  EXPECT_EQ(bucket_.objects.at("manifest"), manifest);
}

TEST_F(Archived, OtherEntriesAtTheSameIndexesDoNotCountAsArchived) {
  limit(kEverywhere);
  wait_until_evicted(kEverywhere);
  cluster_.stop_appends();
  const Index kept = leader_of(kEverywhere).raft.commit_index();
  const Disks disks = snapshot_volumes();
  cluster_.resume_appends();
  cluster_.sleep(3 * kSecond);
  wait_for_run();
  cluster_.stop_appends();
  cluster_.allow_loss();
  cluster_.allow_loss(kEverywhere, kept);
  become_clone(disks);
  cluster_.resume_appends();
  cluster_.sleep(10 * kSecond);
  configure({{ClusterSetting::kArchiveAdopt, 1}});
  wait_for_run();
  wait_until_evicted(kEverywhere);
  check_reads(kEverywhere);
}

}  // namespace archived
}  // namespace sluice::sim
