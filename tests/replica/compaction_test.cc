// Compaction with real threads and files. The simulator has the faults (compaction/).
#include "engine/compaction/compaction.h"

#include <atomic>
#include <cmath>
#include <filesystem>
#include <fstream>

#include "engine/group/remembered.h"
#include "engine/replica/replica.h"
#include "tests/replica/helpers.h"
#include "wire/control.h"

namespace sluice {
namespace {

namespace fs = std::filesystem;
constexpr GroupId kCompacted(1);

/// The base is the last entry.
struct KeepsLast : Compactor {
  std::function<void(CompactionPass&, PassResult&)> hook = [](auto&, auto&) {};
  PassResult compact(CompactionPass& pass) override {
    std::string last(pass.info().old_base.size_bytes + 1, '\0');
    last.resize(pass.read_base(0, std::as_writable_bytes(std::span(last))));
    PassResult result{.notes = {pass.info().first_count, 0}};
    for (auto entries = pass.next_entries(); !entries.empty(); entries = pass.next_entries()) {
      last = entries.back().text();
      result.notes[1] = entries.back().data_before;
    }
    pass.write(bytes_of(last));
    hook(pass, result);
    return result;
  }
};

struct Constant : StateMachine {
  void apply(std::span<const Entry>, Replies&) override {}
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([](SnapshotWriter& out) { out.put(std::string(300'000, 'c')); });
  }
  void restore(SnapshotReader&) override {}
};

class CompactionTest : public testing::Test, protected Heard {
 protected:
  void begin(std::uint32_t groups = 2) {
    nodes_.emplace(Nodes::Options{.groups = groups, .adjust = [](Config& config) {
                                    config.segment_bytes = 5u << 20;
                                    config.scrub_period_ns = config.erase_period_ns = 1'000'000'000;
                                  }});
  }
  Engine& engine() { return *nodes_->node(0); }
  std::unique_ptr<Compaction> start(const CompactionOptions& options = {},
                                    GroupId group = kCompacted) {
    return Compaction::start(engine(), group, options, compactor_).value();
  }
  static BaseView await_base(const Compaction& compaction, Index last) {
    wait_until([&] { return compaction.status().view.first_index > last; });
    return compaction.status().view.base;
  }
  std::uint64_t figure(Figure which) { return engine().figures(kPatienceMs).value().of(which); }

  void on_read(std::uint64_t, LocalReadOutcome&& outcome) override { read_ = std::move(outcome); }
  Result<std::string> read(const BaseView& base, std::uint64_t offset = 0) {
    const auto client = engine().local_client({}, *this).value();
    EXPECT_EQ(client->read(0, {.group = kCompacted, .base = BaseRead{base.checksum, offset}}),
              Errc::kOk);
    settle(*client);
    if (read_.code != Errc::kOk) return fail(read_.code);
    return std::string(reinterpret_cast<const char*>(read_.bytes().data()), read_.size_bytes);
  }

  /// Files come and go meanwhile, so a doubt counts as a find.
  bool disk_has(const std::string& text) try {
    for (const auto& file : fs::recursive_directory_iterator(nodes_->config(0).data_dir)) {
      if (file.is_directory()) continue;
      std::string bytes(file.file_size(), '\0');
      if (!std::ifstream(file.path()).read(bytes.data(), std::ssize(bytes)) || bytes.contains(text))
        return true;
    }
    return false;
  } catch (const fs::filesystem_error&) {
    return true;
  }
  void overwrite_snapshots(char with, std::streamoff at = 5000) {
    for (const auto& file : fs::directory_iterator(nodes_->config(0).data_dir + "/snapshots")) {
      if (file.path().extension() == ".snapshot") std::fstream(file.path()).seekp(at).put(with);
    }
  }

  std::optional<Nodes> nodes_;
  std::shared_ptr<KeepsLast> compactor_ = std::make_shared<KeepsLast>();
  LocalReadOutcome read_;
};

TEST(CompactionFormats, TheStartOfALogHasTheseBytes) {
  const std::array<std::uint64_t, 10> golden{0, 8, 0, 0, 5, 6, 0, 3, 0, 7};
  group::ProducerTable producers(1);
  const auto bytes = group::encode_remembered(
      {.config = {.retention = {5, 6}}, .without_data = 3, .compacted_from = Index(7)}, producers,
      Index(9), {Index(8), Term(1)}, 4096);
  ASSERT_TRUE(std::ranges::equal(bytes, std::as_bytes(std::span(golden))));
  EXPECT_EQ(group::decode_remembered(bytes, producers).value().members.compacted_from, Index(7));
  EXPECT_FALSE(group::decode_remembered(std::span(bytes).first(72), producers));
}

TEST_F(CompactionTest, ATrimmedLogGetsABaseThatANodeWithoutACompactorServes) {
  begin();
  ASSERT_EQ(trim(engine(), kCompacted, append(engine(), kCompacted, 10, 10).next()), Errc::kOk);
  const Index last = append(engine(), kCompacted, 3, 600'000, 11, Codec::kLz4);
  const BaseView base = await_base(*start({.log_bytes_min = 1}), last);
  EXPECT_EQ(base.data_count, 13u);
  EXPECT_EQ(base.notes, (std::array<std::uint64_t, 2>{10, 12}));
  nodes_->stop(0);
  nodes_->start(0);
  wait_until([&] { return read(base).has_value(); });
  EXPECT_EQ(read(base, 262'000), payload_of(13, 338'000));
  EXPECT_EQ(read_.view.base, base);
  EXPECT_EQ(read(base, ~std::uint64_t{0}), "");
  EXPECT_EQ(read({.checksum = 1}), fail(Errc::kTrimmed));

  const Index end = append(engine(), kCompacted, 1, 10, 14).next();
  EXPECT_EQ(trim(engine(), kCompacted, end), Errc::kInvalidRequest);
  const auto ending = start({.mode = CompactionOptions::Mode::kDropBase});
  wait_until([&] { return trim(engine(), kCompacted, end) == Errc::kOk; });
  EXPECT_EQ(read(base), fail(Errc::kTrimmed));
}

TEST_F(CompactionTest, ItWaitsWhileItsGroupIsElsewhereAndANewcomerVotesOnlyWithTheBase) {
  nodes_.emplace(Nodes::Options{
      .nodes = 5, .groups = 2, .adjust = [](Config& config) { config.segment_bytes = 5u << 20; }});
  const auto compaction = start({.log_bytes_min = 1});
  const auto move = [&](NodeId third, const std::function<bool(const GroupView&)>& is_done) {
    Outsider outsider(engine());
    outsider.client->members(0, {.change = client::MembersOptions::Change::kPlace,
                                 .timeout_ms = kPatienceMs,
                                 .nodes = {NodeId(2), NodeId(3), third},
                                 .group = kCompacted,
                                 .pinned = true});
    outsider.settle();
    wait_until([&] { return is_done(compaction->status().view); });
  };
  const BaseView first = await_base(*compaction, append(engine(), kCompacted, 1, 10));
  move(NodeId(4), [&](const GroupView& view) { return view.elsewhere; });
  EXPECT_EQ(compaction->status().problem, "");
  EXPECT_FALSE(compaction->status().view.deleted);

  move(NodeId(1), [&](const GroupView& view) {
    return !view.elsewhere && view.voters().size() == 3 && view.voter_slots[0] == NodeId(1);
  });
  EXPECT_EQ(compaction->status().view.base, first);
  const BaseView second = await_base(*compaction, append(engine(), kCompacted, 1, 1000, 2));
  EXPECT_EQ(read(second), payload_of(2, 1000));
  EXPECT_EQ(compaction->status().passes, 2u);
}

TEST_F(CompactionTest, TheBytesOfPassesFollowThoseOfTheLog) {
  begin();
  compactor_->hook = [](CompactionPass& pass, auto&) {
    pass.write(bytes_of(std::string(100'000, ' ')));
  };
  const auto compaction = start({.log_bytes_min = 1});
  for (std::uint64_t sequence = 1; sequence <= 30; ++sequence) {
    const Index last = append(engine(), kCompacted, 1, 12'000, sequence);
    wait_until([&] {
      const CompactionStatus status = compaction->status();
      return status.view.data_index == last && status.log_bytes < status.view.base.size_bytes;
    });
  }
  EXPECT_EQ(figure(Figure::kCompactions), 3u);  // at the entries 1, 11 and 21
}

TEST_F(CompactionTest, AGroupGetsItsMarkOnlyWhenItsPassIsNear) {
  begin(/*groups=*/5);
  std::atomic<bool> may_end{false};
  compactor_->hook = [&](auto&, auto&) { wait_until([&] { return may_end.load(); }); };
  std::vector<std::unique_ptr<Compaction>> all;
  for (std::uint32_t group = 1; group < 5; ++group) {
    all.push_back(start({.log_bytes_min = 1000}, GroupId(group)));
    append(engine(), GroupId(group), 1, 2000);
    wait_until([&] { return all.back()->status().log_bytes > 0; });
  }
  // Alone, this entry is too small for a pass.
  const Index last = append(engine(), GroupId(4), 1, 10, 2);
  may_end = true;
  await_base(*all.back(), last);
  EXPECT_EQ(all.back()->status().passes, 1u);
}

TEST_F(CompactionTest, AScanOfALargeBaseGetsItsBytesOrAnError) {
  nodes_.emplace(Nodes::Options{.groups = 2});
  std::string base;
  while (base.size() < 9'000'000) base += std::to_string(base.size()) + std::string(999, ' ');
  std::atomic<int> scans{0};
  compactor_->hook = [&](CompactionPass& pass, auto&) {
    const std::uint64_t size_bytes = pass.info().old_base.size_bytes;
    if (size_bytes == 0) return pass.write(bytes_of(base));
    std::string again(base.size(), '\0');
    EXPECT_EQ(pass.read_base(size_bytes - base.size(), std::as_writable_bytes(std::span(again))),
              base.size());
    EXPECT_TRUE(again == base);
    ++scans;
  };
  const auto compaction = start({.lag_ms_max = 1});
  const BaseView first = await_base(*compaction, append(engine(), kCompacted, 1, 10));
  compaction->request_pass();
  const BaseView second = await_base(*compaction, first.index.next());
  EXPECT_EQ(scans, 1);
  EXPECT_EQ(second.size_bytes, first.size_bytes);
  overwrite_snapshots('x', 5'000'000);
  compaction->request_pass();
  wait_until([&] { return compaction->status().problem.contains("damaged"); });
  EXPECT_EQ(scans, 1);
}

TEST_F(CompactionTest, TheTimeOfTheNextPassSurvivesARestart) {
  begin();
  compactor_->hook = [](CompactionPass& pass, PassResult& result) {
    result.again_at_ns = pass.info().time_ns + 500'000'000;
  };
  await_base(*start({.lag_ms_max = 1}), append(engine(), kCompacted, 1, 10));
  nodes_->stop(0);
  nodes_->start(0);
  const auto compaction = start();
  wait_until([&] { return compaction->status().passes > 0; });
}

TEST_F(CompactionTest, AnOverwrittenEntryLeavesAllFilesAndItsNeighbourStays) {
  begin();
  const auto compaction = start({.lag_ms_max = 1});
  const Index neighbour = append(engine(), GroupId(0), 1, 1000, 5);
  await_base(*compaction, append(engine(), kCompacted, 1, 100'000, 1));
  ASSERT_TRUE(disk_has(payload_of(1, 64)));
  await_base(*compaction, append(engine(), kCompacted, 1, 10, 2));
  wait_until([&] { return figure(Figure::kEraseOverdueNs) == 0 && !disk_has(payload_of(1, 64)); });
  EXPECT_TRUE(disk_has(payload_of(5, 1000)));
  EXPECT_EQ(nodes_->read_all(0).at(neighbour.value()), payload_of(5, 1000));
}

TEST_F(CompactionTest, AnOldBaseOfSeveralPiecesIsWipedToItsEnd) {
  begin();
  compactor_->hook = [](CompactionPass& pass, PassResult&) {
    // The second base is smaller, so that the file of the first does not grow.
    const bool is_first = pass.info().old_base.size_bytes == 0;
    const std::string text = is_first ? "an old value" : "a new value.";
    for (int i = 0; i < (is_first ? 70'000 : 50'000); ++i) pass.write(bytes_of(text));
  };
  const auto compaction = start({.lag_ms_max = 1});
  await_base(*compaction, append(engine(), kCompacted, 1, 10, 1));
  ASSERT_TRUE(disk_has("an old value"));
  await_base(*compaction, append(engine(), kCompacted, 1, 10, 2));
  wait_until([&] { return !disk_has("an old value"); });
  EXPECT_TRUE(disk_has("a new value."));
}

TEST_F(CompactionTest, AFailureIsReportedAndTheDestructorCancelsAPass) {
  begin();
  std::atomic<int> calls{0};
  compactor_->hook = [&](CompactionPass& pass, auto&) {
    if (++calls == 1) throw std::runtime_error("not now");
    if (calls == 2) wait_until([&] { return pass.is_cancelled(); });
  };
  const Index last = append(engine(), kCompacted, 1, 10);
  auto compaction = start({.log_bytes_min = 1});
  wait_until([&] { return calls == 2; });
  EXPECT_EQ(compaction->status().problem, "not now");
  EXPECT_EQ(compaction->status().view.first_index, Index(1));
  EXPECT_EQ(figure(Figure::kCompactionsFailing), 1u);
  compaction.reset();
  EXPECT_EQ(compactor_.use_count(), 1);
  compaction = start();
  EXPECT_EQ(read(await_base(*compaction, last)), payload_of(1, 10));
  ASSERT_EQ(trim(engine(), kCompacted, std::nullopt), Errc::kOk);
  wait_until([&] { return compaction->status().problem == "the group was deleted"; });
}

TEST_F(CompactionTest, WrongUsesGetAReason) {
  begin(3);
  EXPECT_FALSE(Compaction::start(engine(), GroupId(3), {}, compactor_));
  EXPECT_FALSE(Compaction::start(engine(), kCompacted, {}, nullptr));
  EXPECT_FALSE(Compaction::start(engine(), kCompacted, {.dirty_ratio = NAN}, compactor_));
  auto compaction = start();
  EXPECT_EQ(compaction->set_options({.dirty_ratio = 2}), Errc::kInvalidRequest);
  EXPECT_FALSE(Compaction::start(engine(), kCompacted, {}, compactor_));
  wait_until([&] { return compaction->status().view.compacted; });
  compaction.reset();
  auto replica = engine().replicate<Constant>(kCompacted).value();
  wait_until([&] { return replica->status().problem.contains("is compacted"); });
  replica = engine().replicate<Constant>(GroupId(2)).value();
  wait_until([&] { return replica->status().snapshot_index != Index{}; });
  replica.reset();
  compaction = start({}, GroupId(2));
  wait_until([&] { return compaction->status().problem.contains("has a state machine"); });
}

TEST_F(CompactionTest, NoMachineAndNoCompactorBeginsInTheLogOfPostgres) {
  begin();
  Outsider outsider(engine());
  outsider.client->begin_epoch(0, {.group = kCompacted,
                                   .producer = kPostgresProducer,
                                   .epoch = ProducerEpoch(1),
                                   .fence = true,
                                   .timeout_ms = kPatienceMs});
  outsider.settle();
  auto replica = engine().replicate<Constant>(kCompacted).value();
  EXPECT_FALSE(replica->propose("command").get());
  wait_until([&] { return replica->status().problem.contains("to PostgreSQL"); });
  replica.reset();
  const auto compaction = start({.log_bytes_min = 1});
  wait_until([&] { return compaction->status().problem.contains("WAL of PostgreSQL"); });
  EXPECT_EQ(compaction->status().view.commit_index, outsider.last);
}

TEST_F(CompactionTest, TheOffsetsOfConsumersAreRefusedButALaterLookalikeIsNot) {
  begin();
  const auto append_offsets = [&](GroupId group) {
    Outsider outsider(engine());
    outsider.client->append(0, {group, ProducerId(8), Sequence(1), kPatienceMs},
                            bytes_of(std::string("\x10\0\0\0SLOF....", 12)));
    outsider.settle();
    return outsider.last;
  };
  const Index last = append_offsets(kCompacted);
  auto compaction = start({.log_bytes_min = 1});
  wait_until([&] { return compaction->status().problem.contains("offsets of consumers"); });
  wait_until([&] { return !compaction->status().view.compacted; });
  EXPECT_EQ(compaction->status().view.first_index, Index(1));
  EXPECT_EQ(trim(engine(), kCompacted, last.next()), Errc::kOk);

  compaction = start({.lag_ms_max = 1}, GroupId(0));
  await_base(*compaction, append(engine(), GroupId(0), 1, 10));
  EXPECT_EQ(await_base(*compaction, append_offsets(GroupId(0))).data_count, 2u);
}

TEST_F(CompactionTest, TheLastCopyOfADamagedBaseIsReportedAndKept) {
  begin();
  const BaseView base =
      await_base(*start({.log_bytes_min = 1}), append(engine(), kCompacted, 1, 300'000));
  overwrite_snapshots('!');
  wait_until([&] { return figure(Figure::kSnapshotsDamaged) == 1; });
  EXPECT_EQ(read(base), fail(Errc::kDamaged));
  EXPECT_EQ(read(base, 290'000), payload_of(1, 10'000));
  overwrite_snapshots(payload_of(1, 1)[0]);
  wait_until([&] { return figure(Figure::kSnapshotsDamaged) == 0; });
}

TEST_F(CompactionTest, TheSnapshotOfAStateMachineIsScrubbedAndTakenAgain) {
  begin();
  const auto replica = engine().replicate<Constant>(kCompacted).value();
  wait_until([&] { return replica->status().snapshot_index != Index{}; });
  overwrite_snapshots('!');
  wait_until([&] { return !disk_has("cccc!cccc") && disk_has(std::string(300'000, 'c')); });
}

TEST_F(CompactionTest, AThousandGroupsShareOneThread) {
  constexpr std::uint32_t kGroups = 1000, kPasses = 50;
  begin(kGroups);
  std::vector<std::unique_ptr<Compaction>> all;
  for (std::uint32_t group = 0; group < kGroups; ++group) all.push_back(start({}, GroupId(group)));
  for (std::uint32_t group = 0; group < kPasses; ++group) all[group]->request_pass();
  wait_until([&] {
    return figure(Figure::kGroupsCompacted) == kGroups && figure(Figure::kCompactions) == kPasses;
  });
  int threads = 0;
  for (const auto& task : fs::directory_iterator("/proc/self/task")) {
    std::string name;
    std::ifstream(task.path() / "comm") >> name;
    threads += name == "compaction";
  }
  EXPECT_EQ(threads, 1);
  EXPECT_LT(std::distance(fs::directory_iterator("/proc/self/fd"), {}), 100);
}

TEST_F(CompactionTest, AnAppendHoldsOnlyInTheTermThatItNames) {
  begin();
  await_leadership(engine(), 2);
  const auto client = engine().local_client({.batches = 1}, *this).value();
  const auto append_in = [&](Term term) {
    const std::uint64_t tag = outcomes.size();
    EXPECT_EQ(client->append_atomic(tag, {.group = kCompacted, .term = term}, bytes_of("a"), 1),
              Errc::kOk);
    settle(*client);
    return outcomes.at(tag);
  };
  const client::AppendOutcome first = append_in({});
  EXPECT_EQ(append_in(first.term.next()).status, client::Status::kNotLeader);
  EXPECT_EQ(append_in(first.term).index, first.index.next());
}

}  // namespace
}  // namespace sluice
