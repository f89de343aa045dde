// Replays from every checkpoint that was ever given, in a log that is trimmed, restored and
// recovered, and in its copies. Each record names its predecessor, which tells what is right.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "engine/session/fenced_writer.h"
#include "engine/session/replay.h"
#include "tests/sim/placed_cluster.h"
#include "tests/sim/recovery_run.h"
#include "tests/sim/session_process.h"
#include "tools/backup/copier.h"
#include "wire/checksum.h"
#include "wire/gaps.h"
#include "wire/writers.h"

namespace sluice::sim {
namespace positions {

using client::Batch;
using client::Checkpoint;
using client::Written;
using io::Task;
using session::Outcome;
namespace backup = tools::backup;

constexpr GroupId kSource{2};
constexpr std::uint32_t kFirstCopy = 3, kCopies = 4;

/// Its number, and that of the record before it. 0: the beginning.
struct Record {
  std::uint64_t id = 0, parent = 0;
  Index index{};
  Checkpoint checkpoint{};
};

Record record_of(const client::Entry& entry) {
  const std::string text(entry.text());
  return {std::stoull(text), std::stoull(text.substr(text.find(' '))), entry.index,
          entry.checkpoint()};
}

struct Replayed {
  std::vector<Record> records;
  Errc code = Errc::kOk;
};

Task<Outcome<Replayed>> replay_all(admin::Cluster& link, session::ReplayEnds& ends, GroupId group,
                                   Checkpoint after) {
  const bool is_closing = false;
  for (Replayed all;;) {
    const Outcome<Batch> batch = co_await session::replay(link, ends, group, after, 0, is_closing);
    if (!batch) all.code = batch.error().code;
    if (!batch || batch->entries.empty()) co_return all;
    for (const client::Entry& entry : batch->entries) all.records.push_back(record_of(entry));
    after = all.records.back().checkpoint;
  }
}

struct Log {
  std::vector<Record> records;
  Index first, last;
};

Task<Outcome<Log>> read_log(admin::Cluster& link, GroupId group) {
  Log log;
  for (client::ReadOptions question{.group = group, .count_max = 0};;) {
    const admin::Read read = co_await link.read(question);
    if (read.code != Errc::kOk && read.code != Errc::kTrimmed)
      co_return link.failure(group, read.code);
    question.from = std::max(question.from, read.first_index);
    for (const client::Entry& entry : read.entries) {
      if (!entry.internal) log.records.push_back(record_of(entry));
      question.from = entry.next();
    }
    log.first = read.first_index;
    log.last = read.commit_index;
    if (question.from > log.last) co_return log;
  }
}

/// One run of `sluice copy`. With `from` it insists. Errors  kTrimmed: it asks for --from.
Task<Outcome<void>> copy_log(admin::Cluster& link, GroupId target, Index from,
                             GroupId original = kSource) {
  backup::Endpoint at(link, "--cluster");
  const backup::LogAt source{at, original}, copy{at, target};
  const ClusterId cluster = cluster_id_of("sim");
  try {
    const client::LogEndOutcome own = co_await copy.ask_end(kNoProducer);
    const client::LogEndOutcome end = co_await source.ask_end(kNoProducer);
    backup::Copier copier(source, {cluster, original}, copy, cluster, from, own.data_index);
    copier.prepare_to_end();
    while (!copier.has_reached(end.commit_index)) (void)co_await copier.step(end.commit_index);
  } catch (const backup::PlaceLost& lost) {
    co_return session::refusal(Errc::kTrimmed, lost.what());
  } catch (const tools::Failure& failure) {
    co_return session::refusal(Errc::kConflict, failure.what());
  }
  co_return Outcome<void>();
}

Task<Outcome<void>> copy_for(admin::Cluster& link, GroupId target, Index from, std::uint64_t ms) {
  const auto run = copy_log(link, target, from);
  (void)co_await link.sleep(ms);
  co_return Outcome<void>();
}

/// What a run leaves that is killed after its first note.
Task<Outcome<void>> append_note(admin::Cluster& link, GroupId target, backup::Note content) {
  backup::Endpoint at(link, "--to");
  const backup::LogAt copy{at, target};
  const client::LogEndOutcome end = co_await copy.ask_end(kNoProducer);
  const backup::Piece last = co_await copy.ask_piece(end.commit_index, 1);
  backup::Bytes note;
  (void)backup::add_note(last.front().cluster(), target, backup::end_of(last.front()), 1, content,
                         note);
  const client::AppendOutcome outcome = co_await link.append_copies(target, note);
  if (outcome.code != Errc::kOk) co_return link.failure(target, outcome.code);
  co_return Outcome<void>();
}

Task<Outcome<void>> trim_log(admin::Cluster& link, GroupId group, Index first) {
  const client::TrimOutcome outcome = co_await link.trim(group, first);
  if (outcome.code != Errc::kOk) co_return link.failure(group, outcome.code);
  co_return Outcome<void>();
}

Task<Outcome<Written>> append_plain(admin::Cluster& link, std::string text) {
  const client::AppendOptions options{.group = kSource};
  const client::AppendOutcome got = co_await link.append(options, std::as_bytes(std::span(text)));
  if (got.code != Errc::kOk) co_return link.failure(kSource, got.code);
  co_return Written{got.index, got.index, {got.index, got.term}};
}

class Positions : public PlacedCluster {
 protected:
  /// The last record that each log has had, or has skipped. Empty: not known.
  using Tips = std::map<GroupId, std::optional<std::uint64_t>>;

  void SetUp() override {
    start(6);
    cluster_.stop_appends();
    cluster_.add_groups(1 + kCopies, /*replicas=*/0);
    move(kSource, ids({4, 5, 6}));
    running_ = nodes_;
    connect();
  }
  void TearDown() override {
    if (!HasFailure() && !clients_.empty()) clients_.back().end();
    PlacedCluster::TearDown();
  }

  template <class T, class Begin>
  T must(Begin begin) {
    Outcome<T> outcome = clients_.back().run<T>(begin);
    cluster_.check(outcome.has_value(), outcome ? "" : outcome.error().message);
    if constexpr (!std::is_void_v<T>) return *std::move(outcome);
  }
  Log log_of(GroupId group) {
    return must<Log>([=](admin::Cluster& link) { return read_log(link, group); });
  }

  // --- what happens to the logs ------------------------------------------------------------------

  void open_writer() {
    must<Index>([this](admin::Cluster& link) {
      writer_ = std::make_shared<session::FencedWriter>(link, kSource);
      return writer_->open();
    });
  }

  /// Without a writer it is a plain entry. Returns its checkpoint.
  Checkpoint append(std::uint32_t records = 0) {
    std::string text = std::to_string(++last_id_) + " " + std::to_string(*tips_[kSource]);
    text.resize(random_.between(20, 1500), ' ');
    const auto by_writer = [&](admin::Cluster&, auto done) {
      session::Append& record = session::single_append(text, done);
      record.records = records;
      writer_->append(record);
    };
    const Outcome<Written> written =
        writer_ != nullptr
            ? clients_.back().call<Written>(by_writer)
            : must<Written>([&](admin::Cluster& link) { return append_plain(link, text); });
    cluster_.check(written.has_value(), "an append has failed");
    tips_[kSource] = last_id_;
    given_.push_back({.id = last_id_, .checkpoint = written->checkpoint});
    return written->checkpoint;
  }

  void trim(GroupId group, Index first) {
    must<void>([=](admin::Cluster& link) { return trim_log(link, group, first); });
    cluster_.sleep(kElection);
  }

  /// An operator lets the copy go on behind a trim, but begins another one if the histories differ.
  void copy(Index from = {}) {
    if (copy_.value() == kFirstCopy + kCopies) return;
    const auto run = [&] {
      return clients_.back().run<void>(
          [&](admin::Cluster& link) { return copy_log(link, copy_, from); });
    };
    Outcome<void> outcome = run();
    if (!outcome && outcome.error().code == Errc::kTrimmed) {
      from = log_of(kSource).first;
      outcome = run();
    }
    tips_[copy_] = outcome ? tips_[kSource] : std::nullopt;
    if (!outcome) copy_ = GroupId(copy_.value() + 1);
  }

  void take_backup() {
    for (Node* const each : running_) each->power_off();
    disks_.clear();
    for (Node* const each : running_) {
      disks_.push_back(each->machine().disk->backup());
      cluster_.network().power_on(each->number());
    }
    backed_up_ = {tips_, copy_};
    start_again();
  }

  /// As after `sluice restore`, new records get the indexes of the lost ones, and often their
  /// terms.
  void restore() {
    for (std::size_t i = 0; i < running_.size(); ++i) {
      (void)cluster_.change_disk(*running_[i], disks_[i].get());
      running_[i]->has_had_old_copy = true;
    }
    std::tie(tips_, copy_) = backed_up_;
    // Without a writer, nothing tells an entry from another one with its index and term.
    std::erase_if(given_, [](const Record& each) {
      return each.checkpoint.sequence != Sequence{} && !is_of_writer(each.checkpoint.sequence);
    });
    start_again();
  }

  /// The source loses some records, which its copy may have.
  void recover(bool copies_them) {
    const auto kept = tips_[kSource];
    cluster_.sleep(kElection);
    node(4).kill();
    cluster_.sleep(2 * kSecond);
    connect();
    open_writer();
    for (std::uint64_t left = random_.between(1, 8); left > 0; --left) append();
    if (copies_them) copy();
    node(5).kill();
    node(6).kill();
    node(4).start();
    cluster_.sleep(2 * kSecond);
    const auto left = run_recovery(cluster_, nodes_, {ids({5, 6})}).left.value();
    cluster_.check(left && left->empty(), left ? "a group has no copy" : left.error().message);
    cluster_.sleep(5 * kSecond);
    running_.resize(4);
    disks_.clear();
    tips_[kSource] = kept;
    connect();
    open_writer();
  }

  void take_random_step() {
    const Log source = log_of(kSource);
    const Index boundary = source.records.empty()
                               ? Index{}
                               : source.records[random_.below(source.records.size())].index;
    switch (random_.below(13)) {
      case 0:
      case 1:
        return open_writer();
      case 2: {  // also behind a lost record
        const Index first = given_[random_.below(given_.size())].checkpoint.index.next();
        return trim(kSource, std::min(first, source.last.next()));
      }
      case 3:
        return trim(kSource, random_.coin() ? source.last.next() : source.first + random_.below(2));
      case 4:
        if (!tips_.contains(copy_)) return;
        return trim(copy_, Index(random_.between(1, log_of(copy_).last.value() + 1)));
      case 5:
        return copy();
      case 6:
        return copy(boundary);
      case 7: {
        if (copy_.value() == kFirstCopy + kCopies) return;
        const std::uint64_t ms = random_.between(1, 30);
        must<void>([&](admin::Cluster& link) { return copy_for(link, copy_, boundary, ms); });
        cluster_.sleep(kElection);
        return copy();
      }
      case 8:
        return disks_.empty() || random_.below(4) == 0 ? take_backup() : restore();
      case 9:
        if (running_.size() == 6 && random_.coin()) recover(random_.coin());
        return;
      default:
        for (std::uint64_t left = random_.between(1, 12); left > 0; --left)
          append(random_.below(5) == 0 ? 3 : 0);
    }
  }

  // --- what is right -----------------------------------------------------------------------------

  Replayed replay(GroupId group, const Checkpoint& after) {
    return must<Replayed>(
        [&](admin::Cluster& link) { return replay_all(link, ends_, group, after); });
  }

  void check_replay(GroupId group, const Log& log, const Record& from) {
    const Replayed got = replay(group, from.checkpoint);
    const auto require = [&](bool holds, const std::string& violation) {
      cluster_.check(holds, "the replay of group " + std::to_string(group.value()) +
                                " behind record " + std::to_string(from.id) + " " + violation);
    };
    require(got.code == Errc::kOk || got.code == Errc::kTrimmed || got.code == Errc::kConflict,
            "fails with " + std::string(code_name(got.code)));
    std::uint64_t at = from.id;
    for (const Record& record : got.records) {
      require(record.parent == std::exchange(at, record.id),
              "yields record " + std::to_string(record.id) + " without its predecessor");
    }
    const std::optional<std::uint64_t> tip = tips_.at(group);
    require(got.code != Errc::kOk || !tip || at == *tip, "ends at " + std::to_string(at));
    ++(got.code == Errc::kOk ? replays_ : refusals_);
    if (got.code == Errc::kOk && !got.records.empty() && random_.below(40) == 0)
      learned_.push_back(got.records[random_.below(got.records.size())]);

    // A writer's checkpoint must work if the log has one unbroken chain from it to its end.
    if (!tip || (from.id != 0 && !is_of_writer(from.checkpoint.sequence))) return;
    const auto is_behind = [&](const Record& each) {
      return each.id == from.id || each.parent == from.id;
    };
    auto next = std::ranges::find_if(log.records, is_behind);
    if (next != log.records.end() && next->id == from.id) ++next;
    for (at = from.id; next != log.records.end() && next->parent == at; ++next) at = next->id;
    require(next != log.records.end() || at != *tip || got.code == Errc::kOk,
            "is refused: " + std::string(code_name(got.code)));
  }

  void check_replays() {
    for (const auto& [group, tip] : tips_) {
      const Log log = log_of(group);
      // Most mistakes would show at the ends of a log, and where its records do not follow.
      std::vector<std::uint64_t> edges{0, tip.value_or(0)};
      for (std::size_t i = 0; i < log.records.size(); ++i) {
        if (i > 0 && log.records[i].parent == log.records[i - 1].id) continue;
        edges.push_back(log.records[i].parent);
        if (i > 0) edges.push_back(log.records[i - 1].id);
      }
      for (const Record& each : given_) {
        const Index index = each.checkpoint.index;
        const bool is_near_start = index <= log.first && index + 3 >= log.first;
        if (is_near_start || std::ranges::count(edges, each.id) > 0 ||
            random_.below(given_.size()) < 8) {
          check_replay(group, log, each);
        }
      }
    }
    given_.insert(given_.end(), learned_.begin(), learned_.end());
    learned_.clear();
  }

  Random random_ = world_.random_for("steps");
  GroupId copy_{kFirstCopy};
  std::uint64_t replays_ = 0, refusals_ = 0;
  std::deque<SessionProcess> clients_;

 private:
  /// A client does not go back to an earlier end of a log.
  void connect() {
    writer_ = nullptr;
    if (!clients_.empty()) clients_.back().end();
    clients_.emplace_back(cluster_, clients_.size());
    ends_ = {};
    cluster_.sleep(kSecond);
  }

  void start_again() {
    for (Node* const each : running_) each->start();
    cluster_.sleep(4 * kSecond);
    connect();
    open_writer();
  }

  IncidentCluster::Nodes running_;
  std::shared_ptr<session::FencedWriter> writer_;
  session::ReplayEnds ends_;
  std::uint64_t last_id_ = 0;
  std::vector<Record> given_{Record{}}, learned_;  // with the checkpoints of copies
  Tips tips_{{kSource, 0}};
  std::vector<std::shared_ptr<const Disk::Backup>> disks_;
  std::pair<Tips, GroupId> backed_up_;
};

class RandomHistories : public Positions, public ::testing::WithParamInterface<std::uint64_t> {};

TEST_P(RandomHistories, NoReplayIsWrongThroughTrimsRestoresRecoveriesAndCopies) {
  random_ = world_.random_for("steps", GetParam());
  for (std::uint64_t left = random_.coin() ? 0 : 6; left > 0; --left) append();
  open_writer();
  for (int step = 0; step < 60; ++step) {
    take_random_step();
    check_replays();
  }
  EXPECT_GT(replays_, 60u);
  EXPECT_GT(refusals_, 10u);
}

std::uint64_t seeds() {
  const char* const wanted = std::getenv("SLUICE_WAL_SEEDS");
  return wanted != nullptr ? std::stoull(wanted) : 8;
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomHistories, ::testing::Range<std::uint64_t>(1, seeds() + 1));

TEST_F(Positions, ATrimDoesNotHideThatARestoreHasLostACheckpoint) {
  open_writer();
  append();
  take_backup();
  const Checkpoint lost = append();
  restore();
  Checkpoint other = append();
  open_writer();
  append();
  trim(kSource, other.index.next());
  const Checkpoint twin{other.index, other.term, lost.sequence};
  EXPECT_EQ(replay(kSource, twin).code, Errc::kConflict);
  take_backup();
  EXPECT_EQ(replay(kSource, twin).code, Errc::kConflict) << "after a start";
  other.term = other.term.next();
  EXPECT_EQ(replay(kSource, other).records.size(), 1u);
}

TEST_F(Positions, ALogThatNeverHadAWriterRefusesTheCheckpointOfOne) {
  const Checkpoint plain = append();
  append();
  trim(kSource, plain.index.next());
  EXPECT_EQ(replay(kSource, plain).records.size(), 1u);
  EXPECT_EQ(replay(kSource, {plain.index, plain.term, writer_token(7)}).code, Errc::kConflict);
}

TEST_F(Positions, AStartBeforeTheFirstWriterRefusesTheCheckpointOfOne) {
  const Checkpoint early = append(), late = append();
  const auto expect_refusal = [this](const Checkpoint& plain, std::size_t records) {
    EXPECT_EQ(replay(kSource, plain).records.size(), records);
    EXPECT_EQ(replay(kSource, {plain.index, plain.term, writer_token(7)}).code, Errc::kConflict);
  };
  trim(kSource, early.index.next());
  for (std::size_t writers = 1; writers <= 3; ++writers) {
    open_writer();
    append();
    expect_refusal(early, 1 + writers);
  }
  take_backup();
  expect_refusal(early, 4);
  trim(kSource, late.index.next());
  expect_refusal(late, 3);
}

TEST_F(Positions, TheMiddleOfALogIsNotTheBeginningOfItsCopy) {
  open_writer();
  const Checkpoint early = append(), last = append();
  open_writer();
  append();
  trim(kSource, last.index.next());
  copy();
  for (const Index first : {Index(1), log_of(copy_).records.at(0).index}) {
    trim(copy_, first);
    EXPECT_EQ(replay(copy_, {}).code, Errc::kTrimmed);
    EXPECT_EQ(replay(copy_, early).code, Errc::kTrimmed);
    EXPECT_EQ(replay(copy_, last).records.size(), 1u);
  }
}

TEST_F(Positions, AReplayStopsWhereACopyHasSkippedRecords) {
  open_writer();
  const Checkpoint first = append();
  append();
  copy();
  append();
  copy(append().index);
  const Replayed got = replay(copy_, first);
  EXPECT_EQ(got.records.size(), 1u);
  EXPECT_EQ(got.code, Errc::kTrimmed);
}

TEST_F(Positions, ACopyTakesBackTheGapOfAnInterruptedRun) {
  open_writer();
  append();
  const Checkpoint second = append();
  append();
  must<void>([&](admin::Cluster& link) {
    return append_note(link, copy_, {kGapProducer, second.sequence});
  });
  copy();
  EXPECT_EQ(replay(copy_, {}).records.size(), 3u);
  EXPECT_EQ(replay(copy_, second).records.size(), 1u);
}

TEST_F(Positions, ACopyWithoutGapsTellsWhereItHasBegun) {
  for (const std::uint32_t place : {1u, 2u}) {
    const GroupId group(kFirstCopy + place);
    for (const Sequence next : {Sequence(place), Sequence(9)})
      must<void>(
          [&](admin::Cluster& link) { return append_note(link, group, {kCopyPlace, next}); });
    const Errc expected = place == 1 ? Errc::kOk : Errc::kTrimmed;
    EXPECT_EQ(replay(group, {}).code, expected);
    const GroupId second(kFirstCopy + 3 * (place - 1));
    for (int run = 0; run < 2; ++run) {
      must<void>([&](admin::Cluster& link) { return copy_log(link, second, {}, group); });
      EXPECT_EQ(replay(second, {}).code, expected) << "in its own copy, after run " << run;
    }
  }
}

TEST_F(Positions, ACopyTakesOnlyItsOwnCheckpointsOfEntriesWithoutAWriter) {
  for (int i = 0; i < 12; ++i) append();
  copy();
  const Record own = replay(copy_, {}).records.at(1);
  EXPECT_EQ(replay(copy_, own.checkpoint).records.size(), 10u);
  EXPECT_EQ(replay(copy_, {own.checkpoint.index, own.checkpoint.term}).code, Errc::kConflict);
}

}  // namespace positions
}  // namespace sluice::sim
