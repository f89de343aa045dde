// engine/serving/owners and engine/group/owner: who owns a group, and when its log says so.
#include <gtest/gtest.h>

#include <array>
#include <optional>

#include "engine/group/owner.h"
#include "engine/group/owner_rules.h"
#include "engine/serving/client_requests.h"
#include "tests/serving/fixture.h"
#include "tests/serving/lone_cluster.h"
#include "wire/owner_rows.h"

namespace sluice::serving::owners_test {
namespace {

using Kind = GroupOwner::Kind;
using Answer = group::Proposed::Answer;

const GroupOwner kPartition{Kind::kListener, "kafka", "orders", 3};
const GroupOwner kWriter{Kind::kWriter}, kScratch{Kind::kBenchmark, "run"};

class OwnersTest : public ServingTest {
 protected:
  void SetUp() override {
    node_.activate(kFeatures);
    node_.add({NodeId(1)});
    node_.lead();
    requests_.emplace(node_.io(),
                      ClientRequests::Options{.node = NodeId(1),
                                              .shard = {},
                                              .cluster = group::LoneNode::kCluster,
                                              .shards = 1,
                                              .batch_bytes_max = 4096,
                                              .send_queue_bytes_max = 1u << 20,
                                              .program = {},
                                              .disk_percent = {}},
                      node_.groups(), node_.commit(), cluster_, events());
    client_.session.names_cluster = true;
  }

  group::Group& log() { return node_.group(); }
  Index last() { return log().index.last_index(); }
  GroupOwner owner() { return group::owner_of(log(), GroupId(0)); }
  void settle() {
    requests_->ask_read_index(log());
    node_.commit_all();
    node_.groups().apply_trims(log());
    requests_->on_progress(log());
  }

  void send(FrameKind kind, std::span<const std::byte> batches = {}) {
    const auto bytes = std::as_bytes(std::span(envelope_.GetBufferPointer(), envelope_.GetSize()));
    client_.connection.cursor = {};
    EXPECT_EQ(requests_->on_frame(client_.session, {kind, bytes, batches, 0}), Taken::kYes);
    envelope_.Clear();
  }
  template <class Reply>
  const Reply& reply() {
    settle();
    sent_ = take_sent(client_);
    const auto bytes = std::as_bytes(std::span(sent_));
    return *envelope_as<Reply>(parse_frame(bytes, bytes.size()).value()).value();
  }
  void ask_for(const ConfigRecord& record, bool only_first = false) {
    const auto config = envelope_.CreateVector(encode_config(record));
    wire::ClientMembersBuilder request(envelope_);
    request.add_change(wire::MemberChange::SetOwner);
    request.add_group(log().id.value());
    request.add_config(config);
    request.add_only_first(only_first);
    envelope_.Finish(request.Finish());
    send(FrameKind::kClientMembers);
  }
  Errc code() { return static_cast<Errc>(reply<wire::ClientMembersReply>().code()); }
  Errc set(const GroupOwner& wanted) {
    ask_for({.owner = wanted});
    return code();
  }

  std::span<std::byte> build(BatchBuilder::Options options, std::span<const std::byte> entry = {}) {
    options.cluster = group::LoneNode::kCluster;
    options.group = log().id;
    BatchBuilder builder(buffer_, options);
    EXPECT_TRUE(builder.append(entry));
    return std::span(buffer_).first(builder.finish().size_bytes());
  }
  void fence(ProducerId producer, Sequence first) {
    const auto batch = build({.kind = BatchKind::kEpoch,
                              .producer = producer,
                              .first_sequence = first,
                              .epoch = ProducerEpoch(1),
                              .fence = true});
    ASSERT_EQ(node_.groups().propose(log(), batch).answer, Answer::kPlaced);
    settle();
  }

  /// Returns true if the leader takes the batch, by default a plain entry.
  bool append(bool as_owner = false, const BatchBuilder::Options& options = {}) {
    const Index before = last();
    const auto batch = build(options);
    const std::vector items{
        wire::AppendItem(1, log().id.value(), static_cast<std::uint32_t>(batch.size()))};
    const std::vector<std::uint32_t> of_owner(as_owner ? 1 : 0);
    envelope_.Finish(wire::CreateClientAppendDirect(envelope_, &items, nullptr, &of_owner));
    send(FrameKind::kClientAppend, batch);
    settle();
    client_.session.append_results.clear();
    return last() > before;
  }
  Errc trim(wire::Sender sender, const wire::Retention* rule = nullptr) {
    envelope_.Finish(
        wire::CreateClientTrim(envelope_, 1, log().id.value(), last().value(), rule, sender));
    send(FrameKind::kClientTrim);
    return static_cast<Errc>(reply<wire::ClientTrimReply>().code());
  }
  bool follows_nodes() { return group::follows_retention_of_nodes(log(), GroupId(0)); }

  LoneCluster cluster_;
  Client& client_ = add_client();
  std::optional<ClientRequests> requests_;
  flatbuffers::FlatBufferBuilder envelope_;
  std::vector<std::uint64_t> sent_;
  alignas(8) std::array<std::byte, 4096> buffer_{};
};

TEST_F(OwnersTest, AnOwnerIsAnsweredWhenCommittedAndWrittenOnce) {
  ask_for({.owner = kPartition});
  EXPECT_TRUE(take_sent(client_).empty());
  EXPECT_EQ(owner(), GroupOwner{});
  EXPECT_EQ(code(), Errc::kOk);
  const Index recorded = last();
  EXPECT_EQ(set(kPartition), Errc::kOk);
  EXPECT_EQ(last(), recorded);
  EXPECT_EQ(log().counts.before(recorded.next()), 0u);

  envelope_.Finish(wire::CreateClientStatus(envelope_));
  send(FrameKind::kClientStatus);
  EXPECT_EQ(owners_in(reply<wire::ClientStatusReply>()), (std::vector{GroupOwner{}, kPartition}));
  EXPECT_EQ(set({}), Errc::kOk);
  EXPECT_EQ(log().config, StoredConfig{});
}

TEST_F(OwnersTest, AFirstOwnerTakesNoLogOfAnother) {
  fence(kWriterProducer, writer_token(1));
  ask_for({.owner = kPartition}, /*only_first=*/true);
  EXPECT_EQ(code(), Errc::kConflict);
  EXPECT_EQ(owner(), kWriter);
}

TEST_F(OwnersTest, AnOwnerProtectsItsLogBeforeItIsCommitted) {
  ask_for({.owner = kPartition}, /*only_first=*/true);
  EXPECT_FALSE(group::allows_trim(log(), GroupId(0), group::Sender::kApplication));
  EXPECT_FALSE(group::allows_commands(log(), GroupId(0)));
  EXPECT_EQ(code(), Errc::kOk);
  ask_for({.owner = kPartition}, /*only_first=*/true);
  EXPECT_EQ(code(), Errc::kOk) << "a repetition";
}

TEST_F(OwnersTest, TheEndOfALogHasAllProperties) {
  const GroupConfig all{kPartition, {5, 6}, {.writer_only = true, .consumer_bytes_max = 2048}};
  ASSERT_EQ(node_.groups().propose_retention(log(), all.retention).answer, Answer::kPlaced);
  fence(kOptionsProducer, sequence_of(all.options));
  ASSERT_EQ(set(kPartition), Errc::kOk);
  envelope_.Finish(wire::CreateClientEnd(envelope_, 1, 1, 0, false, 0, 0, /*with_config=*/true));
  send(FrameKind::kClientEnd);
  const auto* const config = reply<wire::ClientEndReply>().config();
  EXPECT_EQ(config_in(decode_config({config->data(), config->size()}).value()), all);
}

TEST_F(OwnersTest, BadRequestsAndAFullDiskWriteNothing) {
  const Index before = last();
  EXPECT_EQ(set({Kind::kListener, "a\n"}), Errc::kInvalidRequest);
  EXPECT_EQ(set({Kind::kNone, "a"}), Errc::kInvalidRequest);
  ask_for({.owner = kPartition, .retention = Retention{}});
  EXPECT_EQ(code(), Errc::kInvalidRequest);
  EXPECT_EQ(node_.groups().config_problem(log(), {.options = GroupOptions{}}),
            Errc::kInvalidRequest);
  EXPECT_EQ(node_.groups().config_problem(*node_.groups().find(GroupId(0)),
                                          {.unknown = {{20, std::vector<std::uint8_t>(200)}}}),
            Errc::kTooLarge);
  log().raft.on_conditions({.disk_full = true});
  EXPECT_EQ(set(kPartition), Errc::kNoSpace);
  EXPECT_EQ(last(), before);
}

TEST_F(OwnersTest, BeforeTheActivationAnOwnerIsShownButNoRecordIsWritten) {
  node_.activate(kFloor);
  fence(kWriterProducer, writer_token(1));
  const Index before = last();
  EXPECT_EQ(owner(), kWriter);
  EXPECT_EQ(set(kPartition), Errc::kVersionInactive);
  EXPECT_EQ(node_.groups().propose_config(log(), {.owner = kPartition}).refusal,
            Errc::kVersionInactive);
  EXPECT_EQ(last(), before);
  ASSERT_EQ(node_.groups().propose_retention(log(), {5, 6}).answer, Answer::kPlaced);
  EXPECT_EQ(log().index.find(last())->kind, BatchKind::kTrim);

  node_.activate(kFeatures);
  requests_->tick();
  settle();
  EXPECT_EQ(last(), before + 1) << "a proven owner takes no index";
  ASSERT_EQ(node_.groups().propose_trim(log(), last().next()).answer, Answer::kPlaced);
  settle();
  EXPECT_EQ(owner(), kWriter);
}

TEST_F(OwnersTest, TheMoreSpecificOwnerWins) {
  ASSERT_EQ(set(kScratch), Errc::kOk);
  fence(kWriterProducer, writer_token(1));
  EXPECT_EQ(owner(), kWriter);
  EXPECT_EQ(set(kScratch), Errc::kConflict);
  EXPECT_EQ(set({}), Errc::kConflict);
  ASSERT_EQ(node_.groups().propose_mark(log()).answer, Answer::kPlaced);
  settle();
  EXPECT_EQ(owner().kind, Kind::kStateMachine);
  EXPECT_EQ(group::owner_of(log(), log().id).kind, Kind::kOffsets);
  fence(kAdminProducer, kRedisMark.sequence);
  EXPECT_EQ(owner(), (GroupOwner{Kind::kListener, "redis"}));
  ASSERT_EQ(set(kPartition), Errc::kOk);
  EXPECT_EQ(owner(), kPartition);
}

TEST_F(OwnersTest, AWalTakesOnlyItsWritersRecordsAndTrims) {
  EXPECT_TRUE(append());
  EXPECT_TRUE(follows_nodes());
  fence(kWriterProducer, writer_token(1));
  EXPECT_FALSE(append());
  EXPECT_FALSE(append(/*as_owner=*/true));
  EXPECT_FALSE(follows_nodes());
  EXPECT_EQ(trim(wire::Sender::Operator), Errc::kForbidden);
  EXPECT_EQ(trim(wire::Sender::Application), Errc::kOk);
  const wire::Retention rule(4096, Retention::kAsBefore);
  EXPECT_EQ(trim(wire::Sender::Operator, &rule), Errc::kOk);
}

TEST_F(OwnersTest, OnlyItsServiceChangesAGroupWithOffsets) {
  ASSERT_EQ(set({Kind::kOffsets}), Errc::kOk);
  EXPECT_FALSE(append());
  EXPECT_TRUE(append(/*as_owner=*/true));
  const wire::Retention limit(4096, Retention::kAsBefore), all(Retention::kAll, Retention::kAll);
  EXPECT_EQ(trim(wire::Sender::Application), Errc::kForbidden);
  EXPECT_EQ(trim(wire::Sender::Application, &limit), Errc::kForbidden);
  EXPECT_EQ(trim(wire::Sender::Application, &all), Errc::kOk);
  EXPECT_EQ(trim(wire::Sender::Owner), Errc::kOk);

  client_.session.features = kWriters;  // a session of 0.5.0
  EXPECT_TRUE(append());
  EXPECT_EQ(trim(wire::Sender::Application), Errc::kOk);
}

TEST_F(OwnersTest, AProgramOfTheLastReleaseOverrulesNoTenure) {
  const TenureRecord tenure{.last_token = 1, .token = 1, .owner = "a", .opening = writer_token(1)};
  ASSERT_EQ(node_.groups().propose_config(log(), {.tenure = tenure}).answer, Answer::kPlaced);
  fence(kWriterProducer, tenure.opening);
  const BatchBuilder::Options options{.kind = BatchKind::kEpoch,
                                      .producer = kOptionsProducer,
                                      .first_sequence = sequence_of({.writer_only = true}),
                                      .epoch = ProducerEpoch(1),
                                      .fence = true};
  client_.session.features = kWriters;  // a session of 0.5.0
  EXPECT_FALSE(append(/*as_owner=*/false, options));
  EXPECT_EQ(trim(wire::Sender::Application), Errc::kFenced);
  client_.session.features = kFeatures;
  EXPECT_TRUE(append(/*as_owner=*/true, options));
}

TEST_F(OwnersTest, APartitionTakesAppendsAndFollowsTheNodesRetention) {
  ASSERT_EQ(set(kPartition), Errc::kOk);
  EXPECT_TRUE(append());
  EXPECT_TRUE(follows_nodes());
  EXPECT_EQ(trim(wire::Sender::Application), Errc::kForbidden);
}

TEST_F(OwnersTest, ACopyOwnsItsTargetUntilTheHandOver) {
  const auto note = [&](Sequence claim) {
    const auto batch =
        build({.kind = BatchKind::kNoop, .producer = kCopyClaim, .first_sequence = claim});
    ASSERT_EQ(node_.groups().propose(log(), batch).answer, Answer::kPlaced);
    settle();
  };
  note(kClaimedByCopy);
  EXPECT_EQ(owner().kind, Kind::kCopy);
  EXPECT_FALSE(append());
  EXPECT_TRUE(follows_nodes());
  group::ProducerTable trimmed = log().producers.empty_copy();
  ASSERT_TRUE(trimmed.restore(log().producers.encode_below(last().next(), {}, 4096, true)));
  EXPECT_TRUE(trimmed.is_claimed_by_copy(kWholeLog));
  note(kHandedOver);
  EXPECT_EQ(owner(), GroupOwner{});
  EXPECT_TRUE(append());
}

TEST_F(OwnersTest, ACompactedLogIsNoStateMachine) {
  ASSERT_EQ(node_.groups().propose_compaction(log(), {.from = Index(1)}).answer, Answer::kPlaced);
  settle();
  EXPECT_EQ(owner(), GroupOwner{});
  EXPECT_EQ(set(kScratch), Errc::kOk);
}

TEST(Owners, ARecordSurvivesARestartAndATrim) {
  const StoredConfig all{.owner = kPartition, .unknown = {{7, {1, 2, 3}}}};
  group::LoneNode node;
  node.activate(kFeatures);
  node.lead();
  ASSERT_EQ(node.groups().propose_config(node.group(), all.record()).answer, Answer::kPlaced);
  node.commit_all();
  node.start();
  node.lead();
  node.groups().apply_trims(node.group());
  EXPECT_EQ(node.group().config, all) << "from the log";
  ASSERT_EQ(node.groups().propose_trim(node.group(), node.group().index.last_index().next()).answer,
            Answer::kPlaced);
  node.commit_all();
  node.groups().apply_trims(node.group());
  node.write();
  node.start();
  EXPECT_EQ(node.group().config, all) << "from the start of the log";
}

TEST_F(OwnersTest, AFollowerTakesTheOwnerFromTheLeadersStartAndDropsItsOwnTail) {
  ASSERT_EQ(set(kPartition), Errc::kOk);
  const auto start = group::encode_remembered(group::committed_members(log()), log().producers,
                                              Index(11), {}, 4096);
  ASSERT_EQ(set(kScratch), Errc::kOk);
  ASSERT_EQ(node_.groups().propose_config(log(), {.owner = kWriter}).answer, Answer::kPlaced);
  node_.groups().begin_log(
      log(), node_.groups().read_log_start(log(), {Index(10), Term(1), 1}, start).value());
  EXPECT_EQ(log().newest_config().owner, kPartition);
}

}  // namespace
}  // namespace sluice::serving::owners_test
