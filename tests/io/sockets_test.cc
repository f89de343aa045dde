// Sockets of an Io: bytes there and back, and each way in which a connection ends.
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <filesystem>

#include "tests/io/fixture.h"

namespace sluice::io {
namespace {

std::ptrdiff_t open_descriptors() {
  return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
}

/// A listener that accepts nothing, and whose queue is full: a connect waits.
class SilentListener {
 public:
  explicit SilentListener(Io& io) : io_(io), socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    const Endpoint any = *io_.resolve("127.0.0.1:0");
    EXPECT_EQ(::bind(socket_, reinterpret_cast<const sockaddr*>(any.storage), any.size_bytes), 0);
    EXPECT_EQ(::listen(socket_, 0), 0);
    endpoint_ = *io_.resolve("127.0.0.1:" + std::to_string(io_.local_port(Handle{socket_})));
    Op idle;
    do {
      filling_.push_back(std::make_unique<Op>());
      io_.connect(filling_.back()->completion, endpoint_);
      io_.timer(idle.completion, io_.now_ns() + 50'000'000);
      while (idle.completion.pending()) io_.run_once();
    } while (!filling_.back()->completion.pending() && filling_.size() < 64);
  }
  ~SilentListener() {
    for (const auto& op : filling_) {
      io_.cancel(op->completion);
      while (op->completion.pending()) io_.run_once();
      if (op->result >= 0) io_.close(Handle{op->result});
    }
    ::close(socket_);
  }
  SilentListener(const SilentListener&) = delete;
  SilentListener& operator=(const SilentListener&) = delete;
  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }

 private:
  Io& io_;
  int socket_;
  Endpoint endpoint_;
  std::vector<std::unique_ptr<Op>> filling_;
};

TEST_F(SocketTest, GatheredBytesComeBackInOrder) {
  const std::array<iovec, 3> slices = {slice_of("one "), slice_of("two "), slice_of("three")};
  EXPECT_EQ(send(client_, slices), 13);
  std::vector<std::byte> buffer(64);
  EXPECT_EQ(recv(server_, buffer), 13);
  EXPECT_EQ(text_of(std::span(buffer).first(13)), "one two three");

  const std::array<iovec, 1> reply = {slice_of("reply")};
  EXPECT_EQ(send(server_, reply), 5);
  EXPECT_EQ(recv(client_, buffer), 5);
  EXPECT_EQ(text_of(std::span(buffer).first(5)), "reply");
}

TEST_F(SocketTest, AnEarlySubmissionLeavesTheHandlerToTheLoop) {
  const std::array<iovec, 1> slices = {slice_of("early")};
  Op sent;
  io_->send(sent.completion, client_, slices);
  io_->submit_now();
  if (std::getenv("SLUICE_IO") == nullptr) {  // epoll ignores the hint
    pollfd arrival{.fd = static_cast<int>(server_), .events = POLLIN, .revents = 0};
    EXPECT_EQ(::poll(&arrival, 1, 10'000), 1);
  }
  EXPECT_EQ(sent.fired, 0);
  EXPECT_EQ(await(sent), 5);
  EXPECT_EQ(sent.fired, 1);
}

TEST_F(SocketTest, BothEndsSendWithoutDelayAndCloseOnExec) {
  for (const Handle end : {client_, server_}) {
    int no_delay = 0;
    socklen_t size = sizeof no_delay;
    ASSERT_EQ(::getsockopt(static_cast<int>(end), IPPROTO_TCP, TCP_NODELAY, &no_delay, &size), 0);
    EXPECT_EQ(no_delay, 1);
    EXPECT_EQ(::fcntl(static_cast<int>(end), F_GETFD), FD_CLOEXEC);
  }
}

TEST_F(SocketTest, SendIsShortOrWaitsWhenTheOtherSideDoesNotRead) {
  const std::string block(8 << 20, 'x');
  std::uint64_t sent = 0;
  Op op;
  bool was_short = false;
  // Fills both socket buffers, until a send stays pending.
  Op idle;
  do {
    const iovec slice = slice_of(block);
    io_->send(op.completion, client_, std::span(&slice, 1));
    io_->timer(idle.completion, io_->now_ns() + 50'000'000);
    await(idle);
    if (!op.completion.pending()) {
      ASSERT_GT(op.result, 0);
      was_short = was_short || static_cast<std::size_t>(op.result) < block.size();
      sent += static_cast<std::uint64_t>(op.result);
    }
  } while (!op.completion.pending());
  EXPECT_TRUE(was_short);

  // Reading makes room; the send that waited goes on.
  std::vector<std::byte> buffer(1 << 20);
  std::uint64_t received = 0;
  while (op.completion.pending()) {
    const std::int32_t got = recv(server_, buffer);
    ASSERT_GT(got, 0);
    received += static_cast<std::uint64_t>(got);
  }
  ASSERT_GT(op.result, 0);
  sent += static_cast<std::uint64_t>(op.result);
  while (received < sent) {
    const std::int32_t got = recv(server_, buffer);
    ASSERT_GT(got, 0);
    received += static_cast<std::uint64_t>(got);
  }
  EXPECT_EQ(received, sent);
}

TEST_F(SocketTest, CloseOfTheOtherSideReadsAsZero) {
  Op op;
  std::vector<std::byte> buffer(16);
  io_->recv(op.completion, server_, buffer);
  close(client_);
  EXPECT_EQ(await(op), 0);
}

TEST_F(SocketTest, SendAfterTheOtherSideIsGoneFailsWithoutASignal) {
  close(server_);
  const iovec slice = slice_of("x");
  std::int32_t result = 0;
  for (int i = 0; i < 100 && result >= 0; ++i) result = send(client_, std::span(&slice, 1));
  EXPECT_TRUE(result == -EPIPE || result == -ECONNRESET) << result;
  const std::array<iovec, 2> two = {slice, slice};
  EXPECT_EQ(send(client_, two), -EPIPE);
}

TEST_F(SocketTest, ShutdownCompletesPendingRecv) {
  Op op;
  std::vector<std::byte> buffer(16);
  io_->recv(op.completion, server_, buffer);
  Op armed;
  io_->timer(armed.completion, io_->now_ns());
  await(armed);  // the recv is in the kernel now
  ASSERT_TRUE(op.completion.pending());
  io_->shutdown(server_);
  EXPECT_EQ(await(op), 0);
}

TEST_F(SocketTest, RefusedConnectionIsReportedAndItsSocketClosed) {
  close(listener_);
  const std::ptrdiff_t before = open_descriptors();
  Op op;
  io_->connect(op.completion, endpoint_);
  EXPECT_EQ(await(op), -ECONNREFUSED);
  EXPECT_EQ(open_descriptors(), before);
}

TEST_F(SocketTest, ARecvWithoutABufferWaitsAndTakesNothing) {
  Op op, idle;
  io_->recv(op.completion, server_, {});
  io_->timer(idle.completion, 0);
  await(idle);
  EXPECT_EQ(op.fired, 0);
  EXPECT_EQ(::send(static_cast<int>(client_), "xy", 2, 0), 2);
  EXPECT_EQ(await(op), 0);
  std::array<std::byte, 8> buffer{};
  EXPECT_EQ(recv(server_, buffer), 2);
}

// A connection goes to another shard, which closes it. Then its number comes back.
TEST_F(SocketTest, ASocketMovesToAnotherIoAndItsNumberIsUsedAgain) {
  std::array<std::byte, 8> buffer{};
  Op op, idle;
  io_->recv(op.completion, server_, buffer);
  io_->timer(idle.completion, 0);
  await(idle);
  io_->cancel(op.completion);
  ASSERT_EQ(await(op), -ECANCELED);

  const auto other = make({});
  const iovec slice = slice_of("x");
  ASSERT_EQ(send(client_, {&slice, 1}), 1);
  other->recv(op.completion, server_, buffer);
  while (other->pending() > 0) other->run_once();
  EXPECT_EQ(op.result, 1);

  int pair[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
  ASSERT_GE(::dup2(pair[0], static_cast<int>(server_)), 0);
  ASSERT_EQ(::send(pair[1], "new", 3, 0), 3);
  EXPECT_EQ(recv(server_, buffer), 3);
  for (const int fd : pair) ::close(fd);
}

TEST_F(SocketTest, TheOtherSideIsNamed) {
  EXPECT_EQ(io_->peer_address(server_), "127.0.0.1:" + std::to_string(io_->local_port(client_)));
  EXPECT_EQ(io_->peer_address(listener_), "");
}

TEST_F(SocketTest, PortInUseIsReported) {
  int error = 0;
  EXPECT_EQ(io_->listen(endpoint_, error).error(), Errc::kIo);
  EXPECT_EQ(error, EADDRINUSE);
}

TEST_F(SocketTest, CancelEndsRecvAcceptAndSend) {
  Op received;
  std::vector<std::byte> buffer(16);
  io_->recv(received.completion, server_, buffer);
  Op accepted;
  io_->accept(accepted.completion, listener_);

  const std::string block(8 << 20, 'x');
  const std::array<iovec, 2> slices = {slice_of(block), slice_of(block)};
  Op sent;
  Op idle;
  do {
    io_->send(sent.completion, server_, slices);
    io_->timer(idle.completion, io_->now_ns() + 50'000'000);
    await(idle);
  } while (!sent.completion.pending());

  for (Op* op : {&received, &accepted, &sent}) {
    ASSERT_TRUE(op->completion.pending());
    io_->cancel(op->completion);
    EXPECT_TRUE(op->completion.pending());  // never from inside the submitting call
    EXPECT_EQ(await(*op), -ECANCELED);
    io_->cancel(op->completion);  // no longer pending: nothing to do
  }
  EXPECT_EQ(io_->pending(), 0u);
}

TEST_F(SocketTest, CancelBeforeTheKernelSawTheOperation) {
  Op op;
  std::vector<std::byte> buffer(16);
  io_->recv(op.completion, server_, buffer);
  io_->cancel(op.completion);
  EXPECT_EQ(await(op), -ECANCELED);
}

TEST_F(SocketTest, CancelledCompletionIsFreeForTheNextOperation) {
  // The bytes are there, so the recv may win against its cancellation; the next recv on the same
  // completion must not be hit by it.
  std::vector<std::byte> buffer(16);
  for (int round = 0; round < 50; ++round) {
    const iovec slice = slice_of("x");
    ASSERT_EQ(send(client_, std::span(&slice, 1)), 1);
    Op op;
    io_->recv(op.completion, server_, buffer);
    io_->cancel(op.completion);
    if (await(op) == -ECANCELED) continue;
    io_->recv(op.completion, server_, buffer);
    ASSERT_EQ(send(client_, std::span(&slice, 1)), 1);
    EXPECT_GE(await(op), 1);
  }
}

TEST_F(SocketTest, CancelEndsConnectAndClosesItsSocket) {
  const SilentListener silent(*io_);
  const std::ptrdiff_t before = open_descriptors();
  Op waiting, idle;
  io_->connect(waiting.completion, silent.endpoint());
  io_->timer(idle.completion, io_->now_ns() + 50'000'000);
  await(idle);
  ASSERT_TRUE(waiting.completion.pending());
  io_->cancel(waiting.completion);
  EXPECT_EQ(await(waiting), -ECANCELED);
  EXPECT_EQ(open_descriptors(), before);
}

// S51: without descriptors a connect is refused by itself; everything else goes on.
TEST_F(SocketTest, S51_NoDescriptorsLeftIsReported) {
  rlimit old{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &old), 0);
  rlimit none = old;
  none.rlim_cur = 3;
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  Op op;
  io_->connect(op.completion, endpoint_);
  EXPECT_EQ(op.fired, 0);
  const std::int32_t result = await(op);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &old), 0);
  EXPECT_EQ(result, -EMFILE);
}

TEST_F(SocketTest, AddressesAreSplitAndResolved) {
  EXPECT_TRUE(io_->resolve("127.0.0.1:80").has_value());
  EXPECT_TRUE(io_->resolve("[::1]:65535").has_value());
  EXPECT_TRUE(io_->resolve("localhost:80").has_value());
  for (const char* bad : {"", "127.0.0.1", ":80", "host:", "host:70000", "host:8x", "::1:80",
                          "[::1:80", "[]:80", "a:b:80"}) {
    EXPECT_EQ(io_->resolve(bad).error(), Errc::kInvalidRequest) << bad;
  }
}

// A name may stand for addresses where nobody listens, such as ::1 for a node on 127.0.0.1.
TEST_F(SocketTest, EachAddressOfANameIsTried) {
  Endpoint name = *io_->resolve("127.0.0.7:1");
  name.others = {*io_->resolve("[::1]:1"), endpoint_, *io_->resolve("127.0.0.8:1")};
  const std::ptrdiff_t before = open_descriptors();
  Op op;
  io_->connect(op.completion, name);
  ASSERT_GE(await(op), 0);
  EXPECT_EQ(open_descriptors(), before + 1);
  io_->close(Handle{op.result});

  name.others.erase(name.others.begin() + 1);
  io_->connect(op.completion, name);
  EXPECT_EQ(await(op), -ECONNREFUSED);
  EXPECT_EQ(open_descriptors(), before);
}

TEST_F(SocketTest, AnAddressThatDoesNotAnswerIsTriedLastTheNextTime) {
  const SilentListener silent(*io_);
  Endpoint name = silent.endpoint();
  name.others = {endpoint_};
  Op op, idle;
  io_->connect(op.completion, name);
  io_->timer(idle.completion, io_->now_ns() + 50'000'000);
  await(idle);
  ASSERT_TRUE(op.completion.pending());
  io_->cancel(op.completion);
  EXPECT_EQ(await(op), -ECANCELED) << "who gives up waits for no other address";
  io_->connect(op.completion, name);
  ASSERT_GE(await(op), 0);
  io_->close(Handle{op.result});
}

TEST_F(SocketTest, ABoundAddressRefusesConnectionsUntilItListens) {
  int error = 0;
  const auto bound = io_->bind(*io_->resolve("127.0.0.1:0"), error);
  ASSERT_TRUE(bound);
  const Endpoint there = *io_->resolve("127.0.0.1:" + std::to_string(io_->local_port(*bound)));
  Op op;
  io_->connect(op.completion, there);
  EXPECT_EQ(await(op), -ECONNREFUSED);
  ASSERT_TRUE(io_->begin_listening(*bound, error));
  io_->connect(op.completion, there);
  ASSERT_GE(await(op), 0);
  io_->close(Handle{op.result});
  io_->close(*bound);
}

TEST_F(SocketTest, AnAddressIsTakenBeforeAnybodyListens) {
  close(listener_);  // its connection stays at the address
  for (const Endpoint& wanted : {endpoint_, *io_->resolve("127.0.0.1:0")}) {
    int error = 0;
    const auto bound = io_->bind(wanted, error);
    ASSERT_TRUE(bound);
    const Endpoint there = *io_->resolve("127.0.0.1:" + std::to_string(io_->local_port(*bound)));
    EXPECT_FALSE(io_->bind(there, error));
    EXPECT_EQ(error, EADDRINUSE);
    EXPECT_TRUE(io_->begin_listening(*bound, error));
    io_->close(*bound);
  }
}

TEST_F(SocketTest, AnAcceptedConnectionIsKeptAlive) {
  int value = 0;
  socklen_t size = sizeof value;
  ASSERT_EQ(::getsockopt(static_cast<int>(server_), SOL_SOCKET, SO_KEEPALIVE, &value, &size), 0);
  EXPECT_EQ(value, 1);
  EXPECT_FALSE(io_->is_lost(server_));
}

// S64: a name is looked up without a pause of the loop.
TEST_F(SocketTest, S64_NamesAreLookedUpBesideTheLoop) {
  for (const auto& [address, resolves] : {std::pair{"127.0.0.1:80", true},
                                          {"localhost:80", true},
                                          {"nobody.invalid:80", false},
                                          {"no port", false}}) {
    Endpoint endpoint;
    endpoint.size_bytes = 1;
    Op op;
    io_->look_up(op.completion, address, endpoint);
    EXPECT_EQ(op.fired, 0);
    EXPECT_EQ(await(op), 0) << address;
    EXPECT_EQ(endpoint.size_bytes > 1, resolves) << address;
  }
}

TEST_F(SocketTest, S51_WithoutDescriptorsTheFirstLookupFailsAndALaterOneWorks) {
  // The sanitizer of undefined behaviour opens a pipe when it first checks an object of a class.
  io_->make_waker().reset();
  rlimit old{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &old), 0);
  rlimit none = old;
  none.rlim_cur = 3;
  Endpoint endpoint;
  endpoint.size_bytes = 1;
  Op op;
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  io_->look_up(op.completion, "localhost:80", endpoint);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &old), 0);
  EXPECT_EQ(await(op), 0);
  EXPECT_EQ(endpoint.size_bytes, 0u);
  io_->look_up(op.completion, "localhost:80", endpoint);
  EXPECT_EQ(await(op), 0);
  EXPECT_GT(endpoint.size_bytes, 0u);
}

TEST_F(SocketTest, S64_ALookupCanBeGivenUp) {
  Endpoint first, second;
  Op given_up, other;
  io_->look_up(given_up.completion, "localhost:80", first);
  io_->cancel(given_up.completion);
  EXPECT_EQ(await(given_up), -ECANCELED);
  io_->look_up(other.completion, "localhost:81", second);
  EXPECT_EQ(await(other), 0);
  EXPECT_GT(second.size_bytes, 0u);
  EXPECT_EQ(first.size_bytes, 0u);
}

}  // namespace
}  // namespace sluice::io
