// engine/upkeep: what a node asks its two peers, and what it makes of their answers. Sockets and
// clock are in memory, and the test answers for the peers.
#include "engine/upkeep/upkeep.h"

#include <gtest/gtest.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <optional>

#include "engine/net/frames.h"
#include "engine/upkeep/chain_check.h"
#include "engine/upkeep/rejoin.h"
#include "engine/upkeep/repairer.h"
#include "tests/client/fake_io.h"
#include "tests/group/lone_node.h"
#include "tests/sim/frame_tap.h"
#include "tests/storage/full_disk_io.h"
#include "wire/checksum.h"

namespace sluice::upkeep::upkeep_test {
namespace {

using wire::Finding;

constexpr NodeId kOwn{1}, kSecond{2}, kThird{3};
constexpr std::uint32_t kBatchBytesMax = 32u << 10;

struct Question {
  std::uint64_t number = 0;
  std::vector<wire::RepairItem> items;
};

/// Keeps the last question that it got.
struct AskedPeer : client::FakePeer {
  Dial on_dial(int dialled) override {
    socket = dialled;
    return Dial::kAccepted;
  }
  void on_bytes(int, std::span<const std::byte> bytes) override {
    tap.take(bytes, [this](const FrameView& frame) {
      if (frame.kind != FrameKind::kPeerRepair) return;
      const wire::PeerRepair& table = *envelope_as<wire::PeerRepair>(frame).value();
      question = Question{table.number(), {}};
      if (table.items() == nullptr) return;
      for (const wire::RepairItem* item : *table.items()) question->items.push_back(*item);
    });
  }
  int socket = 0;
  sim::FrameTap tap;
  std::optional<Question> question;
};

class UpkeepTest : public testing::Test, private replication::PeerLink::Events {
 protected:
  void SetUp() override {
    for (const NodeId peer : {kSecond, kThird}) connect(peer);
  }
  void TearDown() override {
    for (const auto& link : links_) {
      link->stop();
      while (!link->gone()) io_.run_once();
    }
  }

  /// Takes the question that this peer has got since the last call.
  std::optional<Question> asked(NodeId peer) {
    for (const auto& link : links_) link->pump();
    io_.run_ms(1);
    return std::exchange(peers_[peer].question, std::nullopt);
  }
  [[nodiscard]] static Figures figures_of(const auto& part) {
    Figures figures;
    part.read(figures);
    return figures;
  }

  client::FakeIo io_;
  group::LoneNode node_{std::make_unique<storage::FullDiskIo>(storage::StreamOnDisk::make_io())};
  Config config_;
  replication::PeerDirectories directories_{
      node_.commit(),
      {{kSecond, {.directory = {5, 6}, .at = {}}}, {kThird, {.directory = {5, 6}, .at = {}}}}};
  std::map<NodeId, AskedPeer> peers_;
  std::vector<std::unique_ptr<replication::PeerLink>> links_;
  catalogue::Catalogue members_ = catalogue::founded_by(
      std::vector<PeerAddress>{{kOwn, "a:1"}, {kSecond, "b:1"}, {kThird, "c:1"}});
  std::vector<Notice> notices_;
  Context context_{.io = io_,
                   .config = config_,
                   .self = kOwn,
                   .directory = node_.directory(),
                   .commit = node_.commit(),
                   .groups = node_.groups(),
                   .peers = directories_,
                   .links = [this] { return std::span(std::as_const(links_)); },
                   .members = [this]() -> const catalogue::Catalogue& { return members_; },
                   .has_all_groups = [] { return true; },
                   .tell = [this](Notice notice) { notices_.push_back(std::move(notice)); },
                   .on_readable = [] {},
                   .on_rejoined = [] {},
                   .fail = [](const std::string& why) { ADD_FAILURE() << why; }};

 private:
  void connect(NodeId node) {
    const std::string address = "peer" + std::to_string(node.value());
    AskedPeer& peer = peers_[node];
    io_.add_peer(address, peer);
    replication::PeerLink::Events& events = *this;
    links_.push_back(std::make_unique<replication::PeerLink>(
        io_,
        replication::PeerLink::Options{
            .peer = node,
            .bit = 1u << links_.size(),
            .addresses = {address},
            .self = {.cluster_name = "test", .node = kOwn, .shards = 1, .groups = 2},
            .batch_bytes_max = kBatchBytesMax,
            .silence_ns_max = kSecondNs},
        node_.commit(), directories_, events));
    for (; peer.socket == 0; io_.run_ms(5)) links_.back()->tick();

    flatbuffers::FlatBufferBuilder envelope;
    const wire::DirectoryIdBytes directory(5, 6);
    wire::HelloReplyBuilder reply(envelope);
    reply.add_cluster(cluster_id_of("test").value());
    reply.add_node_id(node.value());
    reply.add_directory_id(&directory);
    reply.add_shards(1);
    reply.add_groups(2);
    reply.add_batch_bytes_max(kBatchBytesMax);
    reply.add_features(kFeatures);
    envelope.Finish(reply.Finish());
    io_.peer_sends(peer.socket, net::make_frame(FrameKind::kHelloReply, envelope));
    io_.run_ms(1);
    ASSERT_TRUE(links_.back()->up());
  }
  void on_link_up(NodeId, replication::Lane) override {}
  void on_link_down(NodeId, replication::Lane) override {}
  bool on_replies(NodeId, replication::Lane, const wire::PeerMessages&) override { return true; }
  void on_link_refused(NodeId, const std::string& why) override { ADD_FAILURE() << why; }
  void on_woken(group::Group&) override {}
  void on_released(NodeId, replication::Lane, std::span<const std::uint8_t>) override {}
  void on_log_damaged(const std::string& what) override { ADD_FAILURE() << what; }
};

// --- the chain -----------------------------------------------------------------------------------

class ChainCheckTest : public UpkeepTest {
 protected:
  static constexpr std::uint64_t kLast = 13;

  ChainCheckTest() {
    node_.lead();
    while (node_.group().index.last_index() < Index(kLast)) {
      EXPECT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
    }
    node_.commit_all();
  }
  /// One round, in which the log of the third node differs from this index on.
  void compare(ChainCheck& check, Index differs_from) {
    io_.rest_ms(config_.scrub_period_ns / kMillisecondNs);
    for (bool was_asked = true; std::exchange(was_asked, false);) {
      check.tick();
      for (const NodeId peer : {kSecond, kThird}) {
        auto question = asked(peer);
        if (!question) continue;
        was_asked = true;
        for (wire::RepairItem& item : question->items) {
          const Index index(item.index());
          const bool differs = peer == kThird && index >= differs_from;
          item.mutate_checksum(node_.group().index.find(index)->header_checksum + differs);
          item.mutate_finding(Finding::Found);
        }
        check.on_answer(peer,
                        {question->number, wire::RepairTopic::Checksums, true, question->items});
      }
    }
  }
};

TEST_F(ChainCheckTest, ADifferenceIsNamedWithItsFirstIndex) {
  for (std::uint64_t first = 1; first <= kLast; ++first) {
    ChainCheck check(context_);
    notices_.clear();
    compare(check, Index(first));
    EXPECT_EQ(figures_of(check).of(Figure::kDiffersFrom), first);
    ASSERT_EQ(notices_.size(), 1u);
    EXPECT_EQ(notices_[0].numbers, (decltype(Notice::numbers){{"peer", 3}, {"index", first}}));
  }
}

TEST_F(ChainCheckTest, ADifferenceIsToldOnceAndForgottenWhenTheLogsAreEqual) {
  ChainCheck check(context_);
  compare(check, Index(5));
  compare(check, Index(5));
  compare(check, Index(kLast + 1));
  EXPECT_EQ(notices_.size(), 1u);
  EXPECT_TRUE(figures_of(check).empty());
}

// --- repair --------------------------------------------------------------------------------------

/// This node leads, and has a repairer.
class DamageTest : public UpkeepTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(UpkeepTest::SetUp());
    node_.lead();
  }
  segments::GroupIndex::Entry append_damaged() {
    EXPECT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
    const segments::GroupIndex& index = node_.group().index;
    const segments::GroupIndex::Entry entry = *index.find(index.last_index());
    node_.commit().obstacles().damage().try_emplace(
        {entry.location.epoch, entry.location.offset},
        storage::Obstacles::Damaged{node_.group().id, entry});
    return entry;
  }
  Question first_question() {
    repairer_.tick();
    io_.rest_ms(10'000);  // the own disk does not answer
    repairer_.tick();
    return asked(kSecond).value();
  }

  BatchSource source_{context_, [](const Message&) {}};
  Repairer repairer_{context_, source_};
};

/// The batch at index 2 is damaged and not committed. The second node has been asked for it.
class RepairerTest : public DamageTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(DamageTest::SetUp());
    damaged_ = append_damaged();
    batch_.assign(node_.batch_bytes().begin(), node_.batch_bytes().end());
    question_ = first_question();
    question_.items.at(0).mutate_finding(Finding::Found);
  }
  [[nodiscard]] bool answer(std::span<const std::byte> batch) {
    return repairer_.on_answer(
        kSecond, {question_.number, wire::RepairTopic::Batches, true, question_.items, batch});
  }
  [[nodiscard]] segments::GroupIndex::Entry entry() { return *node_.group().index.find(Index(2)); }
  /// Seals the batch of the node's buffer as a leader of the next term would.
  BatchView batch_of_new_leader() {
    seal_batch(node_.batch_bytes(), {damaged_.term.next(), Index(2),
                                     node_.group().index.find(Index(1))->header_checksum, 1});
    return BatchView::trusted(node_.batch_bytes());
  }

  std::vector<std::byte> batch_;
  segments::GroupIndex::Entry damaged_;
  Question question_;
};

TEST_F(RepairerTest, TheBatchOfAPeerTakesThePlaceOfTheDamagedOne) {
  EXPECT_EQ(question_.items[0].checksum(), damaged_.header_checksum);
  EXPECT_TRUE(repairer_.holds_back(node_.group().id));
  ASSERT_TRUE(answer(batch_));
  EXPECT_NE(entry().location.offset, damaged_.location.offset);
  EXPECT_TRUE(std::ranges::equal(node_.commit().tail().find(entry().location), batch_));
  EXPECT_TRUE(node_.commit().obstacles().damage().empty());
  EXPECT_EQ(figures_of(repairer_).of(Figure::kBatchesRepaired), 1u);
}

TEST_F(RepairerTest, TheBatchIsCommittedOnlyAfterItsRepair) {
  const raft::Raft& raft = node_.group().raft;
  while (raft.durable_index() < damaged_.last_index()) node_.write();
  EXPECT_EQ(raft.commit_index(), Index(1));
  ASSERT_TRUE(answer(batch_));
  io_.rest_ms(1000);
  repairer_.tick();
  EXPECT_EQ(raft.commit_index(), Index(1)) << "the repair is not durable";
  while (!node_.commit().idle()) node_.write();
  io_.rest_ms(1000);
  repairer_.tick();
  EXPECT_EQ(raft.commit_index(), damaged_.last_index());
}

TEST_F(RepairerTest, ALateAnswerDoesNotUndoWhatANewLeaderHasWritten) {
  const BatchView newer = batch_of_new_leader();
  node_.groups().truncate(node_.group(), Index(2));
  node_.groups().append(node_.group(), newer);
  const segments::Location location = entry().location;
  ASSERT_TRUE(answer(batch_));
  EXPECT_EQ(entry().location.offset, location.offset);
  EXPECT_EQ(entry().header_checksum, newer.header_checksum());
  EXPECT_EQ(figures_of(repairer_).of(Figure::kBatchesRepaired), 0u);
}

TEST_F(RepairerTest, AnotherBatchWithTheSameIndexIsNotTakenAndTheNextPeerIsAsked) {
  ASSERT_TRUE(answer(batch_of_new_leader().bytes()));
  EXPECT_EQ(entry().location.offset, damaged_.location.offset);
  EXPECT_TRUE(asked(kThird));
}

TEST_F(RepairerTest, AnAnswerWithDamagedBytesIsNonsense) {
  batch_[batch_.size() / 2] ^= std::byte{1};
  EXPECT_FALSE(answer(batch_));
  EXPECT_EQ(entry().location.offset, damaged_.location.offset);
}

/// The batches at the indexes 2 and 3 are damaged.
class RepairOrderTest : public DamageTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(DamageTest::SetUp());
    append_damaged();
    append_damaged();
  }
};

TEST_F(RepairOrderTest, ABatchThatCameInVainIsAskedForLast) {
  Question question = first_question();
  ASSERT_EQ(question.items.size(), 2u);
  ASSERT_EQ(question.items[0].index(), 2u);
  // The answer is full with a batch that does not fit index 2.
  question.items[0].mutate_finding(Finding::Found);
  question.items[1].mutate_finding(Finding::Later);
  ASSERT_TRUE(repairer_.on_answer(kSecond, {question.number, wire::RepairTopic::Batches, true,
                                            question.items, node_.batch_bytes()}));
  repairer_.tick();
  question = asked(kSecond).value();
  ASSERT_EQ(question.items.size(), 2u);
  EXPECT_EQ(question.items[0].index(), 3u);
}

TEST_F(RepairOrderTest, AGapIsAskedForInsteadOfTheDamagedBatchesInIt) {
  node_.commit().obstacles().add_gap(node_.group().id, node_.lose(Index(2), Index(3)));
  const Question question = first_question();
  ASSERT_EQ(question.items.size(), 1u);
  EXPECT_EQ(question.items[0].index(), 3u);
}

TEST_F(UpkeepTest, AGapOfTheStartIsAHoleBeforeItsSegmentIsSearched) {
  const raft::Raft& raft = node_.group().raft;
  node_.lead();
  for (int i = 0; i < 2; ++i) ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  BatchSource source(context_, [](const Message&) {});
  Repairer repairer(context_, source);
  repairer.expect(node_.group().id, node_.lose(Index(2), Index(3)));
  repairer.tick();
  while (raft.durable_index() < Index(3)) node_.write();
  EXPECT_EQ(raft.commit_index(), Index(1));
  node_.find_lost();
  io_.rest_ms(100);
  repairer.tick();
  EXPECT_EQ(raft.commit_index(), Index(3));
}

TEST_F(UpkeepTest, AStartMakesEachGapAHoleThoughNobodyReadsIt) {
  const raft::Raft& raft = node_.group().raft;
  node_.lead();
  for (int i = 0; i < 2; ++i) ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  node_.lose(Index(2), Index(3));
  group::Recovered recovered;
  recovered.groups.try_emplace(node_.group().id, 1).first->second.index = node_.group().index;
  Upkeep upkeep(context_, recovered);
  upkeep.start();
  while (raft.durable_index() < Index(3)) node_.write();
  EXPECT_EQ(raft.commit_index(), Index(1));
}

// --- a lost end ----------------------------------------------------------------------------------

class RejoinTest : public UpkeepTest {
 protected:
  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(UpkeepTest::SetUp());
    node_.groups().add(std::make_unique<group::Group>(
        GroupId(1), raft::Options{.self = kOwn, .voters = {kOwn, kSecond, kThird}, .lost = true},
        raft::HardState{}, raft::LogView{}, segments::GroupIndex{}, group::ProducerTable(1)));
    rejoin_.tick();
    number_ = asked(kSecond).value().number;
    ASSERT_EQ(asked(kThird).value().number, number_);
  }
  void answer(NodeId from, std::uint64_t term, Message message, std::vector<NodeId> nodes = {}) {
    const std::array items{wire::RepairItem(term, 0, 1, Finding::Found, 0, 0)};
    message.items = items;
    rejoin_.on_answer(from, message, std::move(nodes));
    io_.rest_ms(1000);
    rejoin_.tick();
  }
  [[nodiscard]] const raft::Raft& raft() { return node_.group().raft; }

  FileQueue files_{node_.io(), node_.directory()};
  Rejoin rejoin_{context_, files_, /*lost=*/true, {}};
  std::uint64_t number_ = 0;
};

TEST_F(RejoinTest, ItWaitsForEveryMemberAndTakesTheHighestTerm) {
  answer(kSecond, 7, {.number = number_});
  EXPECT_TRUE(raft().awaits_term_bound());
  EXPECT_FALSE(asked(kSecond));
  EXPECT_TRUE(asked(kThird));
  answer(kThird, 4, {.number = number_});
  EXPECT_FALSE(raft().awaits_term_bound());
  EXPECT_EQ(raft().term(), Term(7));
  EXPECT_TRUE(rejoin_.is_under_way()) << "no leader has given it the entries";
  EXPECT_EQ(figures_of(rejoin_).of(Figure::kGroupsAbstaining), 1u);
}

TEST_F(RejoinTest, ItWaitsForEveryShardOfAMemberWithMoreOfThem) {
  answer(kSecond, 2, {.number = number_});
  answer(kThird, 2, {.number = number_, .lane = {ShardId(0), 2}});
  answer(kThird, 2, {.number = number_, .lane = {ShardId(1), 3}});
  EXPECT_TRUE(raft().awaits_term_bound());
  answer(kThird, 5, {.number = number_, .lane = {ShardId(1), 2}});
  EXPECT_EQ(raft().term(), Term(5));
}

TEST_F(RejoinTest, ItWaitsForEachPageOfAnAnswer) {
  answer(kSecond, 2, {.number = number_});
  answer(kThird, 2, {.number = number_, .next_group = GroupId(5000)});
  answer(kThird, 2, {.number = number_, .from_group = GroupId(9000)});
  EXPECT_TRUE(raft().awaits_term_bound());
  answer(kThird, 6, {.number = number_, .from_group = GroupId(5000)});
  EXPECT_EQ(raft().term(), Term(6));
}

TEST_F(RejoinTest, OnePageWithLostTermsSpoilsTheAnswer) {
  answer(kSecond, 2, {.number = number_});
  answer(kThird, 2, {.number = number_, .terms_lost = true, .next_group = GroupId(5000)});
  answer(kThird, 2, {.number = number_, .from_group = GroupId(5000)});
  EXPECT_TRUE(raft().awaits_term_bound());
  answer(kThird, 3, {.number = number_});
  EXPECT_EQ(raft().term(), Term(3));
}

TEST_F(RejoinTest, ANodeThatOneIntactShardOfAMemberKnowsIsAwaited) {
  members_ = catalogue::founded_by(std::vector<PeerAddress>{
      {kOwn, "a:1"}, {kSecond, "b:1"}, {kThird, "c:1"}, {NodeId(4), "d:1"}, {NodeId(5), "e:1"}});
  for (const NodeId node : {kSecond, NodeId(4), NodeId(5)}) answer(node, 2, {.number = number_});
  answer(kThird, 2, {.number = number_, .lane = {ShardId(0), 2}}, {NodeId(6)});
  answer(kThird, 2, {.number = number_, .terms_lost = true, .lane = {ShardId(1), 2}});
  EXPECT_TRUE(raft().awaits_term_bound());
  answer(NodeId(6), 2, {.number = number_});
  EXPECT_FALSE(raft().awaits_term_bound());
}

TEST_F(RejoinTest, AnAnswerToAnEarlierProcessDoesNotCount) {
  answer(kSecond, 2, {.number = number_});
  answer(kThird, 2, {.number = number_ + 1});
  EXPECT_TRUE(raft().awaits_term_bound());
}

TEST_F(RejoinTest, ItWaitsWhileAMajorityHasLostItsTerms) {
  answer(kSecond, 2, {.number = number_});
  answer(kThird, 2, {.number = number_, .terms_lost = true});
  EXPECT_TRUE(raft().awaits_term_bound());
  EXPECT_TRUE(asked(kThird));
  answer(kThird, 3, {.number = number_});
  EXPECT_EQ(raft().term(), Term(3));
}

TEST_F(RejoinTest, ItWaitsIfAPeerKnowsOfNewerMembers) {
  answer(kSecond, 2, {.number = number_});
  answer(kThird, 2, {.number = number_, .members_revision = members_.revision + 1});
  EXPECT_TRUE(raft().awaits_term_bound());
}

TEST_F(RejoinTest, ItWaitsForANodeThatOnlyAPeerKnows) {
  answer(kSecond, 2, {.number = number_}, {kOwn, kThird});
  answer(kThird, 2, {.number = number_}, {kOwn, kSecond, NodeId(4)});
  EXPECT_TRUE(raft().awaits_term_bound());
  EXPECT_TRUE(asked(kThird));
  answer(kThird, 2, {.number = number_}, {kOwn, kSecond});
  EXPECT_FALSE(raft().awaits_term_bound());
}

/// A cut has set a file aside. The peers are in term 2.
class CutFilesTest : public UpkeepTest {
 protected:
  CutFilesTest() { std::ofstream(path_) << "the only copy"; }

  void add_group_that_lacks_entries_on_a_full_disk() {
    node_.lead();
    ASSERT_EQ(node_.propose(60'000).answer, group::Proposed::Answer::kPlaced);
    const BatchView filler = BatchView::trusted(node_.batch_bytes());
    node_.groups().add(std::make_unique<group::Group>(
        GroupId(1), raft::Options{.self = kOwn, .voters = {kOwn, kSecond, kThird}, .lost = true},
        raft::HardState{}, raft::LogView{}, segments::GroupIndex{}, group::ProducerTable(1)));
    static_cast<storage::FullDiskIo&>(node_.io()).is_full = true;
    storage::GroupCommit& commit = node_.commit();
    while (!commit.full()) {
      if (commit.make_room(filler.size_bytes()) == storage::GroupCommit::Room::kYes)
        commit.append_moved(filler);
      commit.pump();
      ASSERT_GT(node_.io().pending(), 0u);
      node_.io().run_once();
    }
  }
  void learn_terms(bool keeps_files) {
    rejoin_.emplace(context_, files_, /*lost=*/true, std::vector<std::string>{"manifest.cut"},
                    keeps_files);
    rejoin_->tick();
    const std::array items{wire::RepairItem(2, 0, 1, Finding::Found, 0, 0)};
    for (const NodeId peer : {kSecond, kThird}) {
      rejoin_->on_answer(peer, {.number = asked(peer).value().number, .items = items});
    }
  }
  void hear_leader(std::uint32_t group, std::uint64_t term) {
    node_.groups().find(GroupId(group))->raft.hear(kSecond, {.term = Term(term)});
  }
  [[nodiscard]] bool stays_in_a_tick() {
    rejoin_->tick();
    while (!files_.idle()) node_.io().run_once();
    return std::filesystem::exists(path_);
  }

  const std::string path_ = node_.directory() + "/manifest.cut";
  FileQueue files_{node_.io(), node_.directory()};
  std::optional<Rejoin> rejoin_;
};

TEST_F(CutFilesTest, AFullDiskKeepsThemUntilEachGroupHasALeaderOfANewTerm) {
  ASSERT_NO_FATAL_FAILURE(add_group_that_lacks_entries_on_a_full_disk());
  learn_terms(/*keeps_files=*/false);
  EXPECT_TRUE(stays_in_a_tick()) << "no group has a leader";
  hear_leader(0, 2);
  hear_leader(1, 2);
  EXPECT_TRUE(stays_in_a_tick()) << "this node may have elected the leader of group 1";
  EXPECT_EQ(node_.group().raft.term(), Term(3));
  EXPECT_TRUE(stays_in_a_tick()) << "the new term has no leader";
  hear_leader(1, 3);
  EXPECT_FALSE(stays_in_a_tick());
}

TEST_F(CutFilesTest, AFullDiskKeepsThemIfAnEarlierStartHasAcceptedALoss) {
  ASSERT_NO_FATAL_FAILURE(add_group_that_lacks_entries_on_a_full_disk());
  learn_terms(/*keeps_files=*/true);
  EXPECT_TRUE(stays_in_a_tick());
  hear_leader(0, 2);
  hear_leader(1, 3);
  EXPECT_TRUE(stays_in_a_tick());
}

TEST_F(CutFilesTest, TheyGoWithTheMarkUnlessALossWasAccepted) {
  for (const bool keeps_files : {true, false}) {
    learn_terms(keeps_files);
    EXPECT_EQ(stays_in_a_tick(), keeps_files);
    EXPECT_FALSE(rejoin_->is_under_way());
  }
}

TEST_F(UpkeepTest, TheMarkOfANodeThatGoesAloneStaysUntilItsNewVotersAreCommitted) {
  config_.recover_alone = true;
  members_ = catalogue::left_alone(members_, kOwn);
  FileQueue files(node_.io(), node_.directory());
  Rejoin rejoin(context_, files, /*lost=*/true, {});
  const auto stays_in_a_tick = [&] {
    rejoin.tick();
    while (!files.idle()) node_.io().run_once();
    return rejoin.is_under_way();
  };
  node_.lead();
  EXPECT_TRUE(stays_in_a_tick()) << "the log names the old voters";
  raft::Raft& raft = node_.group().raft;
  ASSERT_TRUE(raft.change_members({kOwn}, {}, members_.revision));
  EXPECT_TRUE(stays_in_a_tick());
  node_.groups().propose_configuration(node_.group());
  EXPECT_TRUE(stays_in_a_tick()) << "the entry is not on the disk";
  node_.commit_all();
  EXPECT_FALSE(stays_in_a_tick());
}

}  // namespace
}  // namespace sluice::upkeep::upkeep_test
