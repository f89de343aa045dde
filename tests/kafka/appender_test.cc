// The appender of a partition's leader, on a log that has only the engine's table of producers.
#include "tools/listeners/kafka/data/appender.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/group/producer_table.h"
#include "tests/listener/lonely_host.h"
#include "tools/listeners/common/sockets.h"
#include "tools/listeners/kafka/data/produce.h"
#include "tools/listeners/kafka/net/listener.h"

namespace sluice::kafka::appender_test {
namespace {

constexpr GroupId kLog{1};

/// Each batch commits at once. The answers wait for deliver().
class TableLog final : public LocalClient {
 public:
  void deliver(LocalEvents& events) {
    for (; !answers_.empty(); answers_.pop_front()) answers_.front()(events);
  }

  Errc append_atomic(std::uint64_t tag, const LocalEpochAppend& where,
                     std::span<const std::byte> payload, std::uint32_t records,
                     sluice::Codec) override {
    using enum group::ProducerTable::Answer;
    if (refusals > 0) {
      --refusals;
      return answer(tag, {.status = client::Status::kRefused, .code = Errc::kNoSpace});
    }
    const group::Producer producer{where.producer, where.epoch};
    const auto check = where.producer == kNoProducer
                           ? kNew
                           : table.check(producer, where.sequence, records).answer;
    if (check == kKnown) return answer(tag, {.status = client::Status::kOk, .duplicate = true});
    if (check != kNew) {
      const Errc code = check == kGap ? Errc::kSequenceGap : Errc::kUnknownProducer;
      return answer(tag, {.status = client::Status::kRefused, .code = code});
    }
    values += text_of(payload.subspan(RecordBatch::kHeaderBytes));
    return add(tag, {.producer = producer, .first_sequence = where.sequence, .count = records});
  }
  Errc begin_epoch(std::uint64_t tag, const LocalEpoch& epoch) override {
    return add(tag, {.producer = {epoch.producer, epoch.epoch},
                     .kind = BatchKind::kEpoch,
                     .first_sequence = epoch.first,
                     .count = 1});
  }
  Errc log_end(std::uint64_t tag, const LocalLogEnd& question) override {
    client::LogEndOutcome end{.code = question.copies > copies ? Errc::kTimeout : Errc::kOk};
    if (const auto known = table.standing(question.producer, true, state.commit_index))
      end.producer = {.epoch = known->epoch, .next = known->next};
    // The question that notices a recovery stays open.
    if (question.copies <= copies || !std::exchange(has_timed_out_, true))
      answers_.emplace_back([=](LocalEvents& to) { to.on_log_end(tag, end); });
    return Errc::kOk;
  }
  const GroupView* view(GroupId) const override { return &state; }

  Errc append(std::uint64_t, const LocalAppend&, std::span<const std::byte>) override {
    return Errc::kInvalidRequest;
  }
  void flush() override {}
  std::size_t poll() override { return 0; }
  void wait(std::uint32_t) override {}
  void call() override {}
  void close() override {}
  void turn_at(std::uint64_t) override {}
  std::size_t pending() const override { return answers_.size(); }

  group::ProducerTable table{8};
  GroupView state{.group = kLog,
                  .term = Term(1),
                  .leads = true,
                  .voter_slots = {NodeId(1), NodeId(2), NodeId(3)},
                  .able_voters = 3};
  std::uint32_t copies = 3;
  int refusals = 0;  // of the next batches, for lack of room
  std::string values;

 private:
  Errc add(std::uint64_t tag, group::ProducerTable::Facts batch) {
    batch.first_index = state.commit_index.next();
    batch.term = state.term;
    state.commit_index = state.commit_index + batch.count;
    table.add(batch, state.commit_index);
    return answer(tag, {.status = client::Status::kOk, .index = batch.first_index});
  }
  Errc answer(std::uint64_t tag, const client::AppendOutcome& outcome) {
    answers_.emplace_back([=](LocalEvents& to) { to.on_append(tag, outcome); });
    return Errc::kOk;
  }

  std::deque<std::function<void(LocalEvents&)>> answers_;
  bool has_timed_out_ = false;
};

struct NoTransactions final : TransactionGate::Host {
  using OnError = std::function<void(std::optional<ErrorCode>)>;
  TransactionSlot& slot(GroupId) override { return unused; }
  std::int64_t high_watermark(GroupId) const override { return 0; }
  void read_state(std::function<void(bool)> done) override { done(true); }
  void check_batch(const std::string&, ProducerName, GroupId, OnError) override {}
  void add_partition(const std::string&, ProducerName, GroupId, OnError) override {}
  void append_marker(GroupId, Term, ProducerName, bool,
                     std::function<void(std::optional<LogPoint>)>) override {}
  void propose(const command::Marked&, std::function<void()>) override {}
  void retry_later(std::function<void()>) override {}
  void wake_readers(GroupId) override {}

  TransactionSlot unused;
};

class KafkaAppender : public testing::Test {
 protected:
  /// Each character is a record.
  ErrorCode produce(std::string_view records, std::int32_t sequence, std::int16_t epoch = 0) {
    send(records, sequence, epoch);
    log_.deliver(logs_);
    return std::exchange(codes_, {}).at(0);
  }
  void send(std::string_view records, std::int32_t sequence, std::int16_t epoch = 0) {
    RecordBatch batch{.producer_id = producer_id_,
                      .producer_epoch = epoch,
                      .base_sequence = sequence,
                      .records = static_cast<std::uint32_t>(records.size())};
    if (to_.transactional_id) batch.attributes |= RecordBatch::kTransactional;
    const std::string bytes = make_batch(batch, records);
    batch.bytes = slice_of(bytes);
    appender_.append(to_, batch,
                     [this](const Appended& result) { codes_.push_back(result.refusal.code); });
  }
  void forget() { log_.table = log_.table.empty_copy(); }

  const std::unique_ptr<io::Io> io_ = listeners::make_loop_io({}, 0).value();
  Loop loop_{*io_};
  TableLog log_;
  Logs::Shared shared_{1, {}};
  Logs logs_{loop_, shared_, 0, &log_, [](GroupId) {}};
  NoTransactions transactions_;
  TransactionGate gate_{transactions_};
  LonelyHost host_;
  std::vector<Appender*> all_{nullptr};
  const std::shared_ptr<Memory> memory_ = std::make_shared<Memory>(1u << 20);
  Appender appender_{logs_, gate_, {host_, {}}, *memory_, all_};
  std::int64_t producer_id_ = 7;
  Destination to_{.group = kLog};
  std::vector<ErrorCode> codes_;
};

TEST_F(KafkaAppender, TheRetriesOfAForgottenProducerAreRecognizedAtTheirLeader) {
  ASSERT_EQ(produce("ab", 0), ErrorCode::kNone);
  ASSERT_EQ(produce("c", 2), ErrorCode::kNone);
  forget();
  EXPECT_EQ(produce("ab", 0), ErrorCode::kNone);
  EXPECT_EQ(produce("c", 2), ErrorCode::kNone);
  EXPECT_EQ(produce("cd", 2), ErrorCode::kUnknownProducerId);
  EXPECT_EQ(produce("d", 3), ErrorCode::kUnknownProducerId);
  EXPECT_EQ(produce("d", 0, /*epoch=*/1), ErrorCode::kNone);
  EXPECT_EQ(log_.values, "abcd");
}

TEST_F(KafkaAppender, AForgottenTransactionalProducerMayRepeatItsSequencesWithNewRecords) {
  transactions_.unused.set_known(
      std::make_shared<PartitionTransactions>(PartitionTransactions{.open = {{7, {.id = "p"}}}}));
  gate_.on_group(kLog, log_.state.term);
  log_.state.demands_always = true;
  to_.transactional_id = std::make_shared<const std::string>("p");
  ASSERT_EQ(produce("ab", 0), ErrorCode::kNone);
  forget();
  ASSERT_EQ(produce("c", 2), ErrorCode::kUnknownProducerId);
  EXPECT_EQ(produce("c", 0), ErrorCode::kNone);
  EXPECT_EQ(log_.values, "abc");
}

TEST_F(KafkaAppender, ABatchWithTooFewCopiesIsNotAcknowledged) {
  to_.copies_min = 3;
  ASSERT_EQ(produce("a", 0), ErrorCode::kNone);
  log_.copies = 2;
  EXPECT_EQ(produce("b", 1), ErrorCode::kNotEnoughReplicasAfterAppend);
  EXPECT_EQ(produce("c", 2), ErrorCode::kNotEnoughReplicas);
  EXPECT_EQ(log_.values, "ab");
}

TEST_F(KafkaAppender, TheBatchesOfAThrottledPartitionWaitAndKeepTheirOrder) {
  ASSERT_EQ(produce("a", 0), ErrorCode::kNone);
  log_.state.throttled = true;
  send("b", 1);
  log_.state.throttled = false;
  send("c", 2);
  EXPECT_EQ(log_.values, "a");
  while (log_.values != "abc") loop_.wait();
  log_.deliver(logs_);
  EXPECT_EQ(codes_, std::vector(2, ErrorCode::kNone));
  loop_.end();
}

TEST_F(KafkaAppender, RefusedBatchesWithoutIdempotenceAreRepeatedAheadOfLaterOnes) {
  producer_id_ = -1;
  log_.state.compacted = true;
  log_.refusals = 2;
  send("a", -1);
  send("b", -1);
  log_.deliver(logs_);
  send("c", -1);
  while (codes_.size() < 3) {
    loop_.wait();
    log_.deliver(logs_);
  }
  EXPECT_EQ(log_.values, "abc");
  EXPECT_EQ(codes_, std::vector(3, ErrorCode::kNone));
  loop_.end();
}

TEST_F(KafkaAppender, ABatchWithoutAnAnswerIsNotRefusedBecauseAnotherOneWas) {
  producer_id_ = -1;
  log_.state.compacted = true;
  log_.refusals = 1;
  send("a", -1);
  send("b", -1);
  to_.is_answered = false;
  log_.state.throttled = true;
  send("c", -1);
  log_.state.throttled = false;
  while (codes_.size() < 3) {
    log_.deliver(logs_);
    if (codes_.size() < 3) loop_.wait();
  }
  EXPECT_EQ(log_.values, "bc");
  loop_.end();
}

/// The test gives each attempt its outcome.
class KafkaThrottle : public KafkaAppender {
 protected:
  void add(char name) {
    throttle_.add(kLog, {.repeats = true,
                         .attempt =
                             [this, name](OnAppended done) {
                               attempts_ += name;
                               open_.push_back(std::move(done));
                             },
                         .done =
                             [this, name](const Appended& result) {
                               answers_ += {name, result.lacks_room() ? '-' : '+'};
                             }});
  }
  void end_attempt(const BatchRefusal& refusal) {
    open_.front()({refusal});
    open_.pop_front();
  }
  void release_after(std::uint64_t ns) { throttle_.release(loop_.now_ns() + ns); }

  Throttle throttle_{logs_, *memory_};
  std::deque<OnAppended> open_;
  std::string attempts_, answers_;
};

TEST_F(KafkaThrottle, ABatchThatWasPassedIsRefusedBeforeTheOtherIsAnswered) {
  add('a');
  add('b');
  end_attempt(Appended::kNoRoom);
  add('c');
  release_after(Throttle::kWaitNsMax / 2);
  end_attempt({});
  EXPECT_EQ(attempts_, "ab");
  EXPECT_EQ(answers_, "a-c-b+");
}

TEST_F(KafkaThrottle, AfterTheLastAttemptTheLaterBatchesAreRefusedToo) {
  log_.state.throttled = true;
  add('a');
  release_after(Throttle::kWaitNsMax / 2);
  EXPECT_EQ(attempts_, "");
  release_after(Throttle::kWaitNsMax);
  add('b');
  end_attempt(Appended::kNoRoom);
  EXPECT_EQ(attempts_, "a");
  EXPECT_EQ(answers_, "b-a-");
}

TEST_F(KafkaThrottle, AnOpenAttemptProlongsNoWait) {
  add('a');
  add('b');
  end_attempt(Appended::kNoRoom);
  release_after(Throttle::kWaitNsMax);
  EXPECT_EQ(answers_, "a-");
  end_attempt(Appended::kNoRoom);
  EXPECT_EQ(answers_, "a-b-");
}

TEST_F(KafkaThrottle, NoBatchWaitsWhileMemoryIsTight) {
  log_.state.throttled = true;
  add('a');
  Hold hold(memory_);
  hold.set(memory_->bytes_max() / 2);
  release_after(0);
  EXPECT_EQ(attempts_, "a");
}

struct OpenGate final : Gate {
  struct Anybody final : Caller {
    std::string_view user() const override { return {}; }
    std::string_view address() const override { return {}; }
    bool may(std::uint32_t, GroupId) const override { return true; }
    bool may_on_some_group(std::uint32_t) const override { return true; }
    bool may_on_all_groups(std::uint32_t) const override { return true; }
    void note_refusal(const Act&) const override {}
    bool begin_change(const Act&) const override { return true; }
    void end_change(const Act&, Errc) const override {}
  };

  Transport begin(std::byte) override { return Transport::kPlain; }
  TlsSocket* take_socket(io::Io&, io::Handle, Slice) override { return nullptr; }
  std::shared_ptr<const Caller> caller() override { return std::make_shared<Anybody>(); }
  bool logs_in() const override { return false; }
  void handshake(const SaslHandshakeRequest&, const Call&) override {}
  void authenticate(const SaslAuthenticateRequest&, const Call&) override {}
  std::uint64_t charge(std::uint32_t, std::size_t, std::uint64_t) override { return 0; }
};

/// A client's socket, and the listeners of one shard and of the control thread on the same loop.
class KafkaConnection : public KafkaAppender {
 protected:
  void SetUp() override {
    view_.topics["t"] = std::make_shared<Topic>(
        Topic{.name = "t", .partitions = {{kLog}, {GroupId(2)}}, .options = {}});
    dispatcher_.on<ProduceRequest>([this](ProduceRequest request, const Call& call) {
      kafka::produce(std::move(request), call, &view_, logs_, checker_, appender_);
    });
    const io::Handle port = listeners::open_port(*io_, "127.0.0.1:0", "").value();
    control_.accept_from(port);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(io_->local_port(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    ASSERT_EQ(::connect(client_, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  }
  void TearDown() override {
    ::close(client_);
    shard_.stop();
    control_.stop();
    loop_.end();
  }

  /// Sends a request with one record, and waits until the log has its batch.
  void send_to(std::uint32_t partition) {
    using namespace std::string_view_literals;
    const std::string batch =
        make_batch({.producer_id = -1, .records = 1}, "\x0e\0\0\0\x01\x02v\0"sv);
    Encoded head;
    Codec codec(head, 0, /*flexible=*/false);
    codec.integer(37 + batch.size(), 4);
    head.bytes += "\0\0\0\3\0\0\0\0\0\0"sv;                           // Produce of version 3
    head.bytes += "\xff\xff\xff\xff\0\0\0\0\0\0\0\1\0\1t\0\0\0\1"sv;  // acks=all, the topic t
    codec.integer(partition, 4);
    codec.integer(batch.size(), 4);
    const std::string request = head.bytes + batch;
    ASSERT_EQ(::send(client_, request.data(), request.size(), 0), std::ssize(request));
    run_until([this, before = log_.pending()] { return log_.pending() > before; });
  }
  /// Returns the codes of all answers, when the listener has closed the connection.
  std::vector<ErrorCode> last_answers() {
    log_.deliver(logs_);
    run_until([this] { return listeners_.connection_count == 0; });
    std::vector<ErrorCode> codes;
    constexpr std::size_t kHeaderBytes = 8, kAnswerBytes = 45;
    std::string answer(kAnswerBytes, '\0');
    while (!HasFailure() && ::recv(client_, answer.data(), answer.size(), MSG_WAITALL) > 0) {
      ProduceResponse response;
      EXPECT_TRUE(decode(slice_of(answer).subspan(kHeaderBytes), 3, response));
      codes.push_back(response.topics.at(0).partitions.at(0).error_code);
    }
    return codes;
  }

 private:
  void run_until(const std::function<bool()>& is_done) {
    for (const std::uint64_t end_ns = loop_.now_ns() + 20'000 * kMsNs;; loop_.wait()) {
      shard_.begin_turn();
      while (loop_.run_jobs() || control_.settle() || shard_.settle()) shard_.begin_turn();
      if (is_done()) return;
      ASSERT_LT(loop_.now_ns(), end_ns);
    }
  }

  View view_;
  CheckThread check_thread_;
  BatchChecker checker_{loop_.mailbox(), check_thread_};
  Dispatcher dispatcher_;
  Listener::Shared listeners_{
      {.shards = 1,
       .connections_max = 1,
       .memory_bytes = 1u << 20,
       .make_gate = [](const std::string&) { return std::make_unique<OpenGate>(); },
       .on_notice = [](const Notice&) {}}};
  Listener shard_{loop_, dispatcher_, listeners_, 0}, control_{loop_, dispatcher_, listeners_, 1};
  const int client_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
};

TEST_F(KafkaConnection, NoBatchIsAcknowledgedAheadOfARetry) {
  send_to(0);
  log_.refusals = 1;
  send_to(0);
  send_to(1);
  send_to(0);
  using enum ErrorCode;
  EXPECT_EQ(last_answers(), (std::vector{kNone, kStorageError, kNone, kRequestTimedOut}));
}

}  // namespace
}  // namespace sluice::kafka::appender_test
