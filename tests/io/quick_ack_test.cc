// Senders with and without Nagle's algorithm: models for the rules, and sockets for their effect.
#include "engine/io/quick_ack.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <random>

#include "tests/io/fixture.h"

namespace sluice::io {
namespace {

constexpr std::uint64_t kUsNs = 1'000, kDelayNs = 40'000 * kUsNs;
constexpr int kTurns = 100'000;

struct Receiver {
  /// Returns true if it acknowledges the bytes at once.
  bool receive_after(std::uint64_t wait_ns) {
    now_ns += wait_ns;
    rules.on_received(now_ns);
    const bool is_quick = rules.on_wait(now_ns);
    calls += is_quick ? 1 : 0;
    return is_quick;
  }
  QuickAck rules;
  std::uint64_t now_ns = 1;
  int calls = 0;
};

TEST(QuickAck, ASenderOfHalfRequestsLosesLittleTime) {
  for (const int one_in : {1, 7, 500, 20'000}) {
    Receiver receiver;
    std::uint64_t stalled_ns = 0;
    for (int turn = 0; turn < 4 * kTurns; ++turn) {
      const bool is_quick = receiver.receive_after(100 * kUsNs);
      if (turn % one_in == 0) {
        stalled_ns += is_quick ? 0 : kDelayNs;
        receiver.receive_after(is_quick ? 10 * kUsNs : kDelayNs);
      }
      receiver.rules.on_send();
    }
    EXPECT_LT(stalled_ns, receiver.now_ns / 25) << one_in;
  }
}

TEST(QuickAck, ASenderThatGetsNoAnswersLosesLittleTime) {
  Receiver receiver;
  std::uint64_t stalls = 0;
  for (int i = 0; i < kTurns; ++i) {
    if (receiver.receive_after(50 * kUsNs)) continue;
    receiver.now_ns += kDelayNs;
    ++stalls;
  }
  EXPECT_LT(stalls * kDelayNs, receiver.now_ns / 25);
}

TEST(QuickAck, ASenderWhoseNextRequestWaitsForAnAnswerIsFoundWithoutAStall) {
  Receiver receiver;
  int held = 0;
  for (int turn = 0; turn < kTurns; ++turn) {
    if (receiver.receive_after(500 * kUsNs)) {
      receiver.receive_after(10 * kUsNs);
    } else {
      ++held;
    }
    receiver.rules.on_send();
  }
  EXPECT_LT(held, kTurns / 100);
}

TEST(QuickAck, SendersWithoutNagleCostFewCalls) {
  std::mt19937 random(1);
  for (const unsigned pipelined_percent : {0u, 1u, 20u, 50u, 100u}) {
    Receiver receiver;
    for (int turn = 0; turn < kTurns; ++turn) {
      receiver.receive_after(turn % 100 == 0 ? kDelayNs : 50 * kUsNs);
      if (random() % 100 < pipelined_percent) receiver.receive_after(50 * kUsNs);
      receiver.rules.on_send();
    }
    EXPECT_LT(receiver.calls, kTurns / 60) << pipelined_percent;
  }
}

TEST(QuickAck, ARareSenderPaysOnlyForItsHandshake) {
  Receiver receiver;
  for (int turn = 0; turn < 3; ++turn) {
    EXPECT_TRUE(receiver.receive_after(kDelayNs));
    receiver.rules.on_send();
  }
  int calls = 0;
  for (int turn = 0; turn < 12; ++turn) {
    calls += receiver.receive_after(20 * kDelayNs) ? 1 : 0;
    receiver.rules.on_send();
  }
  EXPECT_LE(calls, 6);  // those of a trial
}

TEST(QuickAck, APauseOfASenderCostsFewCalls) {
  Receiver receiver;
  for (int i = 0; i < kTurns; ++i) receiver.receive_after(i == 1'000 ? kDelayNs : 50 * kUsNs);
  EXPECT_LT(receiver.calls, 300);
}

TEST(QuickAck, HeartbeatsDoNotMakeTheLoadAfterThemCostly) {
  for (const int heartbeats : {20, 271, 272, 1'000}) {
    Receiver receiver;
    for (int i = 0; i < heartbeats; ++i) receiver.receive_after(kDelayNs);
    receiver.calls = 0;
    for (int i = 0; i < kTurns; ++i) receiver.receive_after(50 * kUsNs);
    EXPECT_LT(receiver.calls, 300) << heartbeats;
  }
}

class QuickAckTest : public SocketTest {
 protected:
  /// The kernel delays ACKs on this socket, as it does after an answer.
  static void delay_acks(Handle socket) {
    const int off = 0;
    ASSERT_EQ(::setsockopt(static_cast<int>(socket), IPPROTO_TCP, TCP_QUICKACK, &off, sizeof off),
              0);
  }
  static bool delays_acks(Handle socket) {
    int is_quick = -1;
    socklen_t size = sizeof is_quick;
    EXPECT_EQ(::getsockopt(static_cast<int>(socket), IPPROTO_TCP, TCP_QUICKACK, &is_quick, &size),
              0);
    return is_quick == 0;
  }

  /// Receives a byte and waits for the next. Returns true if the kernel still delays ACKs then. It
  /// also stops that after 40 ms, so only true is proof.
  bool delays_ack_of_a_byte(Handle from, Handle to) {
    delay_acks(to);
    const iovec slice = slice_of("x");
    std::array<std::byte, 8> buffer{};
    EXPECT_EQ(send(from, {&slice, 1}), 1);
    EXPECT_EQ(recv(to, buffer), 1);
    Op next;
    io_->recv(next.completion, to, buffer);
    const bool delays = delays_acks(to);
    io_->cancel(next.completion);
    await(next);
    return delays;
  }
};

TEST_F(QuickAckTest, AnAcceptedSocketAcknowledgesItsFirstBytesAtOnce) {
  const std::uint64_t young_until_ns = io_->now_ns() + 500'000 * kUsNs;
  for (int i = 0; i < 16; ++i) {
    const bool delays = delays_ack_of_a_byte(client_, server_);
    EXPECT_FALSE(delays && (i == 0 || io_->now_ns() < young_until_ns)) << i;
  }
}

TEST_F(QuickAckTest, LaterAcksWaitForTheAnswer) {
  const iovec answer = slice_of("x");
  int delayed = 0;
  for (int i = 0; i < 1'000 && delayed < 50; ++i) {
    delayed += delays_ack_of_a_byte(client_, server_) ? 1 : 0;
    ASSERT_EQ(send(server_, {&answer, 1}), 1);
  }
  EXPECT_EQ(delayed, 50);
}

TEST_F(QuickAckTest, ADialledSocketIsLeftToTheKernel) {
  int delayed = 0;
  for (int i = 0; i < 16; ++i) delayed += delays_ack_of_a_byte(server_, client_) ? 1 : 0;
  EXPECT_GT(delayed, 0);
}

TEST_F(QuickAckTest, ASocketKeepsItsRulesAtAnotherIo) {
  io_ = make({});
  int delayed = 0;
  for (int i = 0; i < 16; ++i) delayed += delays_ack_of_a_byte(server_, client_) ? 1 : 0;
  EXPECT_GT(delayed, 0);  // the rules of a new socket would acknowledge all of these
}

}  // namespace
}  // namespace sluice::io
