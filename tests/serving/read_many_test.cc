// engine/serving/read: one frame with the reads of many logs.
#include "wire/read_many.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "engine/access/guest.h"
#include "engine/serving/read.h"
#include "tests/serving/fixture.h"

namespace sluice::serving::read_many_test {
namespace {

constexpr std::uint32_t kLogs = 40;
constexpr std::size_t kEntryBytes = 1000;
const std::size_t kBatchBytes = BatchBuilder::size_for(kEntryBytes);
constexpr std::size_t kNoQueueLimit = 1u << 30;

class ReadManyTest : public ServingTest {
 protected:
  struct Reply {
    Errc code{};
    Index commit_index{};
    std::size_t batches = 0;
  };

  /// The logs 1 to kLogs begin with a no-op.
  void SetUp() override {
    node_.lead();
    for (std::uint32_t log = 1; log <= kLogs; ++log) {
      node_.add({NodeId(1)});
      node_.lead();
    }
    reads_.emplace(node_.io(), 32u << 10, node_.groups(), waiting_, node_.commit(), events());
    add_client();
  }
  void TearDown() override {
    finish_reads();
    clients_.clear();
    reads_.reset();
    ServingTest::TearDown();
  }

  group::Group& group_of(std::uint32_t log) { return *node_.groups().find(GroupId(log)); }
  void append(std::uint32_t log, std::size_t entry_bytes = kEntryBytes) {
    std::vector<std::uint64_t> words(BatchBuilder::size_for(entry_bytes) / 8);
    const auto bytes = std::as_writable_bytes(std::span(words));
    BatchBuilder builder(bytes, {.cluster = group::LoneNode::kCluster, .group = GroupId(log)});
    ASSERT_TRUE(builder.append(std::vector<std::byte>(entry_bytes)));
    (void)builder.finish();
    ASSERT_EQ(node_.groups().propose(group_of(log), bytes).answer,
              group::Proposed::Answer::kPlaced);
  }
  void append_to_all(int rounds) {
    for (int round = 0; round < rounds; ++round) {
      for (std::uint32_t log = 1; log <= kLogs; ++log) {
        append(log);
        if (log % 8 == 0) node_.write();
      }
    }
  }
  /// Log 0 grows until the batches of the others are on the disk only.
  void push_out_of_memory() {
    const group::Group& last = group_of(kLogs);
    const auto location = last.index.find(last.index.last_index())->location;
    while (!node_.commit().tail().find(location).empty()) {
      append(0, 8 * kEntryBytes);
      node_.write();
    }
  }

  /// The id of the read is the number of its log.
  void add(std::uint32_t log, std::uint64_t from, std::uint32_t wait_ms = 0,
           wire::ReadLevel level = wire::ReadLevel::Committed) {
    tables_.push_back(wire::CreateClientRead(envelope_, log, log, from, 0, 0, wait_ms, level));
  }
  void add_all(std::uint64_t from, std::uint32_t wait_ms = 0) {
    for (std::uint32_t log = 1; log <= kLogs; ++log) add(log, from, wait_ms);
  }
  Taken send(std::uint32_t bytes_max = 0, std::size_t queued_bytes_max = kNoQueueLimit) {
    const auto reads = envelope_.CreateVector(std::exchange(tables_, {}));
    envelope_.Finish(wire::CreateClientReadMany(envelope_, reads, bytes_max));
    clients_[0].connection.cursor = {};
    return resume(queued_bytes_max);
  }
  Taken resume(std::size_t queued_bytes_max = kNoQueueLimit) {
    const auto bytes = std::as_bytes(std::span(envelope_.GetBufferPointer(), envelope_.GetSize()));
    const Taken taken =
        reads_->on_many(clients_[0].session, {kClientReadMany, bytes, {}, 0}, queued_bytes_max);
    if (taken != Taken::kLater) envelope_.Clear();
    return taken;
  }
  void finish_reads() {
    while (!reads_->gone()) node_.io().run_once();
  }
  /// The replies since the last call, by their logs.
  std::map<std::uint64_t, Reply> sent() {
    std::map<std::uint64_t, Reply> replies;
    const std::vector<std::uint64_t> words = take_sent(clients_[0]);
    for (auto bytes = std::as_bytes(std::span(words)); !bytes.empty();) {
      const FrameView frame = parse_frame(bytes, bytes.size()).value();
      bytes = bytes.subspan(frame.size_bytes);
      const wire::ClientReadReply& reply = *envelope_as<wire::ClientReadReply>(frame).value();
      Reply one{static_cast<Errc>(reply.code()), Index(reply.commit_index())};
      for (auto rest = frame.batches; !rest.empty(); ++one.batches) {
        const BatchView batch = BatchView::parse_sealed(rest, rest.size()).value();
        EXPECT_EQ(batch.group().value(), reply.request_id());
        rest = rest.subspan(batch.size_bytes());
      }
      EXPECT_TRUE(replies.emplace(reply.request_id(), one).second) << "one reply for each read";
    }
    return replies;
  }

  std::optional<ReadRequests> reads_;
  flatbuffers::FlatBufferBuilder envelope_;
  std::vector<flatbuffers::Offset<wire::ClientRead>> tables_;
};

TEST_F(ReadManyTest, EachLogHasItsOwnOutcome) {
  append_to_all(1);
  add(1, 2);
  add(2, 3);
  add(3, 0);
  add(kLogs + 1, 1);
  add(4, 2, 0, wire::ReadLevel::Linearizable);
  ASSERT_EQ(send(), Taken::kYes);
  auto replies = sent();
  EXPECT_EQ(replies.size(), 4u) << "the last one waits for its leader";
  EXPECT_EQ(replies.at(1).batches, 1u);
  EXPECT_EQ(replies.at(2).batches, 0u);
  EXPECT_EQ(replies.at(2).commit_index, Index(2));
  EXPECT_EQ(replies.at(3).code, Errc::kTrimmed);
  EXPECT_EQ(replies.at(kLogs + 1).code, node_.groups().why_missing(GroupId(kLogs + 1)));
  waiting_.of(group_of(4)).ask_read_index(group_of(4).raft);
  reads_->on_read_index(group_of(4));
  EXPECT_EQ(sent().at(4).batches, 1u);
}

TEST_F(ReadManyTest, LogsThatShareASegmentShareOneReadOfTheDisk) {
  append_to_all(5);
  push_out_of_memory();
  append(7);
  node_.write();
  for (std::uint32_t log = kLogs; log >= 1; --log) add(log, log == 7 ? 7 : 2);
  ASSERT_EQ(send(), Taken::kLater);
  EXPECT_EQ(sent().at(7).batches, 1u) << "what is in memory does not wait";
  finish_reads();
  ASSERT_EQ(resume(), Taken::kYes);
  const auto replies = sent();
  EXPECT_EQ(replies.size(), kLogs - 1);
  for (const auto& [log, reply] : replies) EXPECT_EQ(reply.batches, 5u) << log;
}

TEST_F(ReadManyTest, TheLogsWithEntriesShareTheBudgetEqually) {
  append_to_all(10);
  for (std::uint32_t log = 1; log <= kLogs; ++log) add(log, log <= 4 ? 2 : 12);
  ASSERT_EQ(send(static_cast<std::uint32_t>(4 * 6 * kBatchBytes)), Taken::kYes);
  for (const auto& [log, reply] : sent()) EXPECT_EQ(reply.batches, log <= 4 ? 6u : 0u) << log;
}

TEST_F(ReadManyTest, OnlyTheLogsWithNewsAreAnsweredAndTheOthersGoOnWaiting) {
  add_all(2, 60'000);
  ASSERT_EQ(send(), Taken::kYes);
  EXPECT_TRUE(sent().empty());
  for (const std::uint32_t log : {5u, 9u}) {
    append(log);
    node_.write();
    reads_->on_committed(group_of(log));
    const auto replies = sent();
    EXPECT_EQ(replies.size(), 1u);
    EXPECT_EQ(replies.at(log).batches, 1u);
  }
}

TEST_F(ReadManyTest, ParkedReadsDoNotKeepALinearizableOneOut) {
  for (int frame = 0; frame < 8; ++frame) {
    for (std::uint32_t i = 0; i < kManyReadsMax; ++i) add(1 + i % kLogs, 2, 60'000);
    ASSERT_EQ(send(), Taken::kYes);
  }
  add(1, 1, 0, wire::ReadLevel::Linearizable);
  ASSERT_EQ(send(), Taken::kYes);
  EXPECT_TRUE(sent().empty());
  EXPECT_EQ(waiting_.of(group_of(1)).reads.size(), 1u);
}

TEST_F(ReadManyTest, AFullShardParksNoFurtherReadUntilAClientLeaves) {
  for (int frame = 0; frame < 64; ++frame) {
    for (std::uint32_t i = 0; i < kManyReadsMax; ++i) add(1 + i % kLogs, 2, 60'000);
    ASSERT_EQ(send(), Taken::kYes);
  }
  EXPECT_TRUE(sent().empty());
  add_all(2, 60'000);
  ASSERT_EQ(send(), Taken::kYes);
  EXPECT_EQ(sent().size(), kLogs);
  reads_->on_closing(clients_[0].session);
  add_all(2, 60'000);
  ASSERT_EQ(send(), Taken::kYes);
  EXPECT_TRUE(sent().empty());
}

TEST_F(ReadManyTest, LogsThatFillSeveralWindowsAreAllAnswered) {
  for (int round = 0; round < 3; ++round) {
    for (std::uint32_t log = 1; log <= kLogs; ++log) {
      append(log, 24 * kEntryBytes);
      node_.write();
    }
  }
  push_out_of_memory();
  for (std::uint32_t log = 1; log <= kLogs; ++log) add(log, 2 + log % 3);
  std::map<std::uint64_t, Reply> replies;
  Taken taken = send();
  for (std::uint32_t reads = 0; taken == Taken::kLater && reads < kLogs; ++reads) {
    finish_reads();
    taken = resume();
    replies.merge(sent());
  }
  ASSERT_EQ(taken, Taken::kYes);
  EXPECT_EQ(replies.size(), kLogs);
  for (const auto& [log, reply] : replies) EXPECT_EQ(reply.batches, 1u) << log;
}

TEST_F(ReadManyTest, TheReadsPauseWhileTheClientDoesNotTakeItsAnswers) {
  append_to_all(1);
  add_all(2);
  const std::size_t kQueuedBytesMax = 4 * kBatchBytes;
  std::size_t answered = 0;
  for (Taken taken = send(0, kQueuedBytesMax); taken != Taken::kYes;) {
    EXPECT_EQ(resume(kQueuedBytesMax), Taken::kLater);
    const std::size_t count = sent().size();
    ASSERT_EQ(count, 4u);
    answered += count;
    taken = resume(kQueuedBytesMax);
  }
  EXPECT_EQ(answered, kLogs - 4);
  EXPECT_EQ(sent().size(), 4u);
}

TEST_F(ReadManyTest, RightsAreCheckedForEachLog) {
  access::AuditLog audit(node_.directory() + "/audit.log", 1u << 20, NodeId(1));
  access::Guest guest(audit, "127.0.0.1:1");
  access::State state;
  state.mark = {.revision = 1, .origin = 7, .mode = AccessMode::kSecure};
  const auto grant = [&](std::uint32_t log) {
    state.users = {{"anna", {{Grant::kRead, log, log}}}};
    return guest.follow({state});
  };
  guest.proof.name = "anna";
  guest.forbidden = Errc::kForbidden;
  ASSERT_TRUE(grant(2));
  clients_[0].session.guest = &guest;
  add_all(1);
  ASSERT_EQ(send(), Taken::kYes);
  const auto replies = sent();
  EXPECT_EQ(replies.size(), kLogs);
  for (const auto& [log, reply] : replies) {
    EXPECT_EQ(reply.code, log == 2 ? Errc::kOk : Errc::kForbidden) << log;
    EXPECT_EQ(reply.commit_index, Index(log == 2 ? 1 : 0)) << log;
  }
  EXPECT_FALSE(grant(3)) << "a read of log 2 could still wait";
}

TEST_F(ReadManyTest, ARightByNameDoesNotCoverALogThatComesWhileItsReadIsPutOff) {
  struct Names final : access::LogNames {
    [[nodiscard]] Known of(GroupId id) const override { return {.is_absent = id.value() > kLogs}; }
  } const names;
  access::AuditLog audit(node_.directory() + "/audit.log", 1u << 20, NodeId(1));
  access::Guest guest(audit, "127.0.0.1:1");
  access::State state;
  state.mark = {.revision = 1, .origin = 7, .mode = AccessMode::kSecure};
  state.users = {{"anna", {{Grant::kRead, 1, 1}}}};
  state.users[0].name_grants = {{Grant::kRead, NameKind::kLog, "acme/", true}};
  guest.proof.name = "anna";
  guest.logs = &names;
  ASSERT_TRUE(guest.follow({state}));
  clients_[0].session.guest = &guest;
  add(1, 1);
  add(kLogs + 1, 1);
  const Taken taken = send(/*bytes_max=*/0, /*queued_bytes_max=*/0);
  node_.add({NodeId(1)});
  node_.lead();
  if (taken == Taken::kLater) {
    ASSERT_EQ(resume(), Taken::kYes);
  }
  EXPECT_NE(sent().at(kLogs + 1).code, Errc::kOk);
}

TEST_F(ReadManyTest, AFrameWithTooManyReadsClosesTheConnection) {
  for (std::uint32_t i = 0; i <= kManyReadsMax; ++i) add(1, 1);
  EXPECT_EQ(send(), Taken::kClose);
  EXPECT_TRUE(sent().empty());
}

}  // namespace
}  // namespace sluice::serving::read_many_test
