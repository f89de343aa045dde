// TLS on real sockets: sends that are short, cancelled, or still wait for the handshake.
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <optional>
#include <thread>

#include "engine/tls/spare_buffers.h"
#include "engine/tls/stream.h"
#include "tests/io/fixture.h"
#include "tools/certificates/authority.h"

namespace sluice::tls {
namespace {

using io::Op;

/// Sends all its bytes, as a connection does.
struct Sender {
  void send() {
    slice = io::slice_of(rest);
    stream.send(completion, {&slice, 1});
  }
  void on_sent(std::int32_t result) {
    last = result;
    if (result > 0) rest.remove_prefix(static_cast<std::size_t>(result));
    if (result > 0 && !rest.empty() && !stops) send();
  }
  Stream& stream;
  std::string_view rest;
  bool stops = false;
  std::int32_t last = 0;
  iovec slice{};
  io::Completion completion = io::Completion::bind<&Sender::on_sent>(this);
};

class TlsStreamTest : public io::SocketTest {
 protected:
  std::shared_ptr<Context> node_of(const tools::Authority& authority) const {
    const auto issued = authority.issue(/*is_node=*/true, "1", /*days=*/1);
    std::ofstream(path("ca.crt")) << authority.trusted();
    std::ofstream(path("tls.crt")) << issued.chain;
    std::ofstream(path("tls.key")) << issued.key;
    return Context::open(directory_).value();
  }

  /// The dialling side begins its handshake. It sends through a small socket buffer.
  void dial(bool is_trusted) {
    const int bytes = 64 << 10;
    ASSERT_EQ(::setsockopt(static_cast<int>(client_), SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes),
              0);
    const auto own = node_of(tools::Authority::create());
    accepting_.emplace(*io_, server_, *own, Side::kServer);
    dialling_.emplace(*io_, client_, is_trusted ? *own : *node_of(tools::Authority::create()),
                      Side::kClient);
    dialling_->recv(answer_.completion, answer_bytes_);
  }

  /// Stops early if the stream ends.
  std::string receive(std::size_t size_bytes) {
    std::string all(size_bytes, 0);
    std::size_t got = 0;
    for (Op op; got < size_bytes; got += static_cast<std::size_t>(op.result)) {
      accepting_->recv(op.completion, std::as_writable_bytes(std::span(all)).subspan(got));
      if (await(op) <= 0) break;
    }
    return all.substr(0, got);
  }

  static std::string numbers() {
    std::string text;
    for (int i = 0; text.size() < 2u << 20; ++i) text += std::to_string(i);
    return text;
  }

  void end() {
    io_->shutdown(client_);
    while (io_->pending() > 0) io_->run_once();
  }

  std::optional<Stream> dialling_, accepting_;
  Op answer_;
  std::array<std::byte, 8> answer_bytes_{};
};

TEST_F(TlsStreamTest, ShortSendsDeliverEachByteOnce) {
  dial(/*is_trusted=*/true);
  const std::string text = numbers();
  Sender sender{*dialling_, text};
  sender.send();
  EXPECT_TRUE(receive(text.size()) == text);
  end();
  EXPECT_EQ(sender.rest.size(), 0u);
}

TEST_F(TlsStreamTest, TheBytesThatACancelledSendReportsComeBeforeTheNextOnes) {
  dial(/*is_trusted=*/true);
  const std::string text = numbers();
  Sender first{*dialling_, text};
  first.send();
  EXPECT_EQ(receive(1), "0");
  ASSERT_TRUE(first.completion.pending());
  first.stops = true;
  dialling_->cancel_send();
  while (first.completion.pending()) io_->run_once();
  Sender last{*dialling_, "the last frame"};
  const std::string expected =
      text.substr(1, text.size() - first.rest.size() - 1).append(last.rest);
  last.send();
  EXPECT_TRUE(receive(expected.size()) == expected);
  end();
}

// The small socket buffer cuts the records anywhere. Each recv gets a new buffer, so the address
// sanitizer finds input that is left in an old one.
TEST_F(TlsStreamTest, BuffersOfAnySizeGetEachByteOnce) {
  dial(/*is_trusted=*/true);
  const std::string text = numbers();
  Sender sender{*dialling_, text};
  sender.send();
  constexpr std::array<std::size_t, 9> kSizes{1,      4'097, 70'000, 16'384, 33'000,
                                              20'481, 9'000, 40'001, 100};
  std::string all;
  Op op;
  for (std::size_t i = 0; all.size() < text.size(); ++i) {
    std::string buffer(kSizes[i % kSizes.size()], 0);
    accepting_->recv(op.completion, std::as_writable_bytes(std::span(buffer)));
    ASSERT_GT(await(op), 0);
    all.append(buffer, 0, static_cast<std::size_t>(op.result));
  }
  EXPECT_TRUE(all == text);
  end();
}

// The buffer of a link between nodes grows by this sign.
TEST_F(TlsStreamTest, ARecvTellsThatRecordsFilledItsBuffer) {
  dial(/*is_trusted=*/true);
  const std::string text = numbers();
  Sender sender{*dialling_, text};
  sender.send();
  std::vector<std::byte> buffer(36'000);
  int filled = 0;
  Op op;
  for (std::size_t got = 0; got < text.size(); got += static_cast<std::size_t>(op.result)) {
    accepting_->recv(op.completion, buffer);
    ASSERT_GT(await(op), 0);
    filled += accepting_->filled_buffer() ? 1 : 0;
  }
  EXPECT_GT(filled, 0);
  while (sender.completion.pending()) io_->run_once();
  sender.rest = "x";
  sender.send();
  accepting_->recv(op.completion, buffer);
  EXPECT_EQ(await(op), 1);
  EXPECT_FALSE(accepting_->filled_buffer());
  end();
}

TEST(SpareBuffers, AThreadThatEndsKeepsNone) {
  constexpr std::size_t kLargeBytes = 1u << 20;
  struct LastUser {
    ~LastUser() {
      keep_spare_buffer(take_spare_buffer(kLargeBytes));
      capacity_bytes = take_spare_buffer(1).capacity();
    }
    std::size_t& capacity_bytes;
  };
  std::size_t capacity_bytes = kLargeBytes;
  std::thread([&] {
    thread_local const LastUser user{capacity_bytes};
    keep_spare_buffer(take_spare_buffer(kLargeBytes));
  }).join();
  EXPECT_LT(capacity_bytes, kLargeBytes);
}

TEST_F(TlsStreamTest, AnIdleStreamHoldsNoLargeBuffer) {
  dial(/*is_trusted=*/true);
  const std::string text = numbers();
  Sender sender{*dialling_, text};
  sender.send();
  EXPECT_TRUE(receive(text.size()) == text);
  while (sender.completion.pending()) io_->run_once();
  EXPECT_LE(dialling_->memory_bytes(), 24u << 10);
  EXPECT_LE(accepting_->memory_bytes(), 24u << 10);
  end();
}

TEST_F(TlsStreamTest, ACancelledRecvLosesNothing) {
  dial(/*is_trusted=*/true);
  std::array<std::byte, 8> buffer{};
  for (const std::string_view text : {"in the handshake", "after it"}) {
    Op op;
    accepting_->recv(op.completion, buffer);
    accepting_->cancel_recv();
    EXPECT_EQ(await(op), -ECANCELED);
    Sender sender{*dialling_, text};
    sender.send();
    EXPECT_EQ(receive(text.size()), text);
    while (sender.completion.pending()) io_->run_once();
  }
  end();
}

TEST_F(TlsStreamTest, AFailedHandshakeEndsTheSendThatWaitsForIt) {
  dial(/*is_trusted=*/false);
  Sender sender{*dialling_, "secret"};
  sender.send();
  EXPECT_EQ(receive(1), "");
  EXPECT_EQ(await(answer_), -EPROTO);
  end();
  EXPECT_EQ(sender.last, -EPIPE);
}

/// The test sends the records of a request by itself, in any pieces. The dialled socket receives,
/// because the first receives of an accepted one do not gather (engine/io/gathering.h).
class TlsGatheringTest : public TlsStreamTest {
 protected:
  void SetUp() override {
    TlsStreamTest::SetUp();
    const auto own = node_of(tools::Authority::create());
    session_.emplace(*own, Side::kClient);
    dialling_.emplace(*io_, server_, *session_, std::span<const std::byte>());
    accepting_.emplace(*io_, client_, *own, Side::kServer);
    dialling_->recv(answer_.completion, answer_bytes_);
    Sender sender{*dialling_, "x"};
    sender.send();
    ASSERT_EQ(receive(1), "x");
    while (sender.completion.pending()) io_->run_once();
  }
  void TearDown() override {
    end();
    TlsStreamTest::TearDown();
  }

  std::vector<std::byte> encrypt(std::string_view plain, std::size_t record_bytes) {
    std::vector<std::byte> records;
    for (std::size_t at = 0; at < plain.size(); at += record_bytes) {
      const iovec slice = io::slice_of(plain.substr(at, record_bytes));
      EXPECT_EQ(session_->write({&slice, 1}, record_bytes, records), slice.iov_len);
    }
    return records;
  }
  void put(std::span<const std::byte> bytes) {
    ASSERT_EQ(::send(static_cast<int>(server_), bytes.data(), bytes.size(), 0), std::ssize(bytes));
  }
  [[nodiscard]] std::size_t unread_bytes() const {
    int bytes = 0;
    EXPECT_EQ(::ioctl(static_cast<int>(client_), FIONREAD, &bytes), 0);
    return static_cast<std::size_t>(bytes);
  }
  [[nodiscard]] std::size_t mark() const {
    int mark = 0;
    socklen_t size = sizeof mark;
    EXPECT_EQ(::getsockopt(static_cast<int>(client_), SOL_SOCKET, SO_RCVLOWAT, &mark, &size), 0);
    return static_cast<std::size_t>(mark);
  }

  std::optional<Session> session_;
  std::vector<std::byte> buffer_ = std::vector<std::byte>(64u << 10);
  Op op_;
};

// OpenSSL holds the part of a record that has come. A mark that counted it would never be reached.
TEST_F(TlsGatheringTest, NoRecvWaitsForMoreThanTheRestOfItsRequest) {
  const std::string request = numbers().substr(0, 12'000);
  int marks = 0;
  for (const std::size_t record_bytes : {100u, 1000u, 3000u, 11'999u}) {
    for (const std::size_t first_bytes : {3500u, 1500u, 125u, 3u}) {
      const std::vector<std::byte> records = encrypt(request, record_bytes);
      put(std::span(records).first(first_bytes));
      std::string all;
      bool is_sent = false;
      while (all.size() < request.size()) {
        accepting_->recv(op_.completion, buffer_, request.size() - all.size());
        for (Op round; !is_sent && round.fired < 2 && op_.completion.pending(); await(round))
          io_->timer(round.completion, io_->now_ns());
        if (op_.completion.pending() && !std::exchange(is_sent, true)) {
          marks += mark() > 1 ? 1 : 0;
          EXPECT_LE(mark(), unread_bytes() + records.size() - first_bytes)
              << record_bytes << " " << first_bytes;
          put(std::span(records).subspan(first_bytes));
        }
        ASSERT_GT(await(op_), 0);
        all += io::text_of(std::span(buffer_).first(static_cast<std::size_t>(op_.result)));
      }
      EXPECT_TRUE(all == request);
    }
  }
  EXPECT_GT(marks, 0);
}

TEST_F(TlsGatheringTest, DecryptedBytesDoNotWaitForTheSocket) {
  put(encrypt(std::string(1000, 'x'), 1000));
  accepting_->recv(op_.completion, std::span(buffer_).first(10));
  ASSERT_EQ(await(op_), 10);
  accepting_->recv(op_.completion, buffer_, 20'000);
  EXPECT_EQ(mark(), 1u);
  EXPECT_EQ(await(op_), 990);
}

TEST_F(TlsGatheringTest, ARecordThatEndsTheSessionIsSeenWithoutTheRest) {
  accepting_->recv(op_.completion, buffer_, 12'000);
  EXPECT_EQ(mark(), 12'000u);
  std::vector<std::byte> record = encrypt("damaged", 100);
  record.back() ^= std::byte{1};
  put(record);
  EXPECT_EQ(await(op_), -EPROTO);
}

}  // namespace
}  // namespace sluice::tls
