// engine/io/gathering.h: small pieces share a wake-up, and no receive waits for bytes that do not
// come. A busy machine can reach the deadline at any time, so each test allows for that.
#include "engine/io/gathering.h"

#include <sys/socket.h>

#include <cerrno>

#include "tests/io/fixture.h"

namespace sluice::io {
namespace gathering_test {

constexpr std::uint64_t kMsNs = 1'000'000;

/// The dialled side receives: the first receives of an accepted one acknowledge, and do not gather.
class GatheringTest : public SocketTest {
 protected:
  void put(std::size_t size_bytes) {
    const std::string bytes(size_bytes, 'x');
    ASSERT_EQ(::send(static_cast<int>(server_), bytes.data(), size_bytes, 0), std::ssize(bytes));
  }
  void begin_message(std::size_t piece_bytes, std::size_t lacking_bytes) {
    put(piece_bytes);
    ASSERT_EQ(recv(client_, buffer_), static_cast<int>(piece_bytes));
    began_ns_ = io_->now_ns();
    io_->recv_rest(op_.completion, client_, buffer_, lacking_bytes);
  }
  void run_for(std::uint64_t ns) {
    Op timer;
    io_->timer(timer.completion, io_->now_ns() + ns);
    await(timer);
  }
  [[nodiscard]] bool is_late() const { return io_->now_ns() >= began_ns_ + Gathering::kWaitNsMax; }
  static int mark_of(Handle socket) {
    int mark = 0;
    socklen_t size = sizeof mark;
    EXPECT_EQ(::getsockopt(static_cast<int>(socket), SOL_SOCKET, SO_RCVLOWAT, &mark, &size), 0);
    return mark;
  }

  std::vector<std::byte> buffer_ = std::vector<std::byte>(64u << 10);
  Op op_;
  std::uint64_t began_ns_ = 0;
};

TEST_F(GatheringTest, SmallPiecesShareOneCompletion) {
  begin_message(100, 8000);
  EXPECT_EQ(mark_of(client_), 8000);
  for (int i = 0; i < 8; ++i) {
    put(1000);
    run_for(0);
  }
  EXPECT_TRUE(await(op_) == 8000 || is_late()) << op_.result;
  EXPECT_EQ(mark_of(client_), 1);
}

TEST_F(GatheringTest, APieceIsReceivedAtTheDeadlineIfTheRestDoesNotCome) {
  begin_message(100, 8000);
  put(7);
  EXPECT_EQ(await(op_), 7);
  EXPECT_TRUE(is_late());
  io_->recv_rest(op_.completion, client_, buffer_, 7993);
  EXPECT_TRUE(mark_of(client_) == 1 || io_->now_ns() >= began_ns_ + 100 * kMsNs);
  put(1);
  EXPECT_EQ(await(op_), 1);
}

TEST_F(GatheringTest, AfterTheDeadlineAnyByteEndsTheWait) {
  begin_message(100, 8000);
  run_for(Gathering::kWaitNsMax);
  run_for(0);
  EXPECT_EQ(op_.fired, 0);
  EXPECT_EQ(mark_of(client_), 1);
  put(1);
  EXPECT_EQ(await(op_), 1);
}

TEST_F(GatheringTest, ACloseInTheMiddleOfAMessageLosesNoByte) {
  begin_message(100, 8000);
  run_for(0);
  put(1000);
  close(server_);
  EXPECT_EQ(await(op_), 1000);
  io_->recv_rest(op_.completion, client_, buffer_, 7000);
  EXPECT_EQ(await(op_), 0);
}

TEST_F(GatheringTest, ACancelledReceiveLeavesNoMarkForTheNextIo) {
  begin_message(100, 8000);
  run_for(0);
  io_->cancel(op_.completion);
  EXPECT_EQ(await(op_), -ECANCELED);
  ASSERT_EQ(mark_of(client_), 1);
  io_ = make({});
  put(1);
  EXPECT_EQ(recv(client_, buffer_), 1);
}

TEST_F(GatheringTest, AWaitForALargeMessageEndsWithAPartOfIt) {
  begin_message(100, 10u << 20);
  EXPECT_EQ(mark_of(client_), static_cast<int>(Gathering::kMarkBytesMax));
  put(Gathering::kMarkBytesMax);
  EXPECT_GT(await(op_), 0);
}

TEST_F(GatheringTest, ASenderOfLargePiecesIsNotAwaited) {
  begin_message(5000, 8000);
  EXPECT_EQ(mark_of(client_), 1);
  put(1);
  EXPECT_EQ(await(op_), 1);
}

TEST_F(GatheringTest, ASenderThatMayWaitForAcksIsNotAwaited) {
  std::swap(client_, server_);
  begin_message(100, 8000);
  EXPECT_EQ(mark_of(client_), 1);
  put(1);
  EXPECT_EQ(await(op_), 1);
}

TEST_F(GatheringTest, AMessagePassesASocketBufferThatIsSmallerThanTheMark) {
  constexpr int kSocketBytes = 4096;
  ASSERT_EQ(::setsockopt(static_cast<int>(listener_), SOL_SOCKET, SO_RCVBUF, &kSocketBytes,
                         sizeof kSocketBytes),
            0);
  close(client_);
  close(server_);
  Op accepted, connected;
  io_->accept(accepted.completion, listener_);
  io_->connect(connected.completion, endpoint_);
  client_ = Handle{await(accepted)};
  server_ = Handle{await(connected)};

  const std::string piece(1000, 'x');
  std::size_t unsent = 300 * piece.size(), lacking = unsent;
  int marks = 0;
  while (lacking > 0) {
    const ssize_t sent = ::send(static_cast<int>(server_), piece.data(),
                                std::min(unsent, piece.size()), MSG_DONTWAIT);
    unsent -= static_cast<std::size_t>(std::max<ssize_t>(sent, 0));
    if (!op_.completion.pending()) {
      io_->recv_rest(op_.completion, client_, buffer_, lacking);
      marks += mark_of(client_) > 1 ? 1 : 0;
    }
    run_for(0);
    if (op_.completion.pending()) continue;
    ASSERT_GT(op_.result, 0);
    lacking -= static_cast<std::size_t>(op_.result);
  }
  EXPECT_GT(marks, 0);
}

TEST(GatherRules, ASenderThatIsLateAgainAndAgainIsAwaitedEverMoreRarely) {
  GatherRules rules;
  rules.on_received(100);
  std::uint64_t now_ns = 0;
  const auto pause_ms = [&] {
    rules.on_late(now_ns);
    const std::uint64_t began_ns = now_ns;
    while (!rules.gathers(now_ns)) now_ns += kMsNs;
    return (now_ns - began_ns) / kMsNs;
  };
  EXPECT_EQ(pause_ms(), 100u);
  EXPECT_EQ(pause_ms(), 200u);
  for (int i = 0; i < 20; ++i) pause_ms();
  EXPECT_EQ(pause_ms(), 60'000u);
  now_ns += 1000 * kMsNs;
  EXPECT_EQ(pause_ms(), 100u);
}

}  // namespace gathering_test
}  // namespace sluice::io
