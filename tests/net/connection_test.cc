// Frames of all sizes through a real socket.
#include "engine/net/connection.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <random>
#include <thread>
#include <utility>

#include "tests/io/fixture.h"

namespace sluice::net {
namespace {

class ConnectionTest : public io::SocketTest, public Connection::Owner {
 protected:
  Connection::Taken on_frame(Connection&, const FrameView& frame) override {
    received_.emplace_back(frame.batches.begin(), frame.batches.end());
    return Connection::Taken::kYes;
  }
  void on_sent(Connection&) override {}
  void on_closing(Connection&) override {}

  std::vector<std::vector<std::byte>> received_;
};

TEST_F(ConnectionTest, SmallAndLargeFramesArriveWholeHoweverTheStreamIsCut) {
  constexpr std::array<std::size_t, 8> kSizes{0, 8, 4056, 4096, 65'536, 131'032, 131'072, 300'000};
  constexpr std::array<std::byte, 8> kEnvelope{};
  std::mt19937 random(1);
  std::vector<std::vector<std::byte>> sent(200);
  std::vector<std::byte> stream;
  for (auto& batches : sent) {
    batches.resize(kSizes[random() % kSizes.size()]);
    std::ranges::generate(batches, [&] { return static_cast<std::byte>(random()); });
    std::array<std::byte, frame_prefix_bytes(kEnvelope.size())> prefix{};
    write_frame_prefix(prefix, FrameKind::kPeerMessages, kEnvelope, batches.size());
    stream.insert(stream.end(), prefix.begin(), prefix.end());
    stream.insert(stream.end(), batches.begin(), batches.end());
  }
  const std::jthread sender([&] {
    const auto socket = static_cast<int>(client_);
    for (std::span rest(stream); !rest.empty();) {
      const std::size_t piece = std::min(rest.size(), std::size_t{1} << (random() % 20));
      const ssize_t done = ::send(socket, rest.data(), piece, MSG_NOSIGNAL);
      if (done <= 0) break;
      rest = rest.subspan(static_cast<std::size_t>(done));
    }
    ::shutdown(socket, SHUT_WR);
  });
  Connection connection(*io_, std::exchange(server_, io::Handle::kNone),
                        {.frame_bytes_max = 1u << 20}, *this);
  connection.start();
  while (!connection.gone()) io_->run_once();
  EXPECT_TRUE(received_ == sent) << received_.size() << " frames";
}

TEST_F(ConnectionTest, AReceiveThatFillsTheBufferMakesItGrowUpToTheLargestFrame) {
  constexpr std::array<std::byte, 8> kEnvelope{};
  constexpr std::size_t kFrames = 1500, kFrameBytes = frame_prefix_bytes(kEnvelope.size());
  std::vector<std::byte> stream(kFrames * kFrameBytes);
  for (std::size_t at = 0; at < stream.size(); at += kFrameBytes) {
    write_frame_prefix(std::span(stream).subspan(at), FrameKind::kPeerMessages, kEnvelope, 0);
  }
  ASSERT_EQ(::send(static_cast<int>(client_), stream.data(), stream.size(), MSG_NOSIGNAL),
            std::ssize(stream));
  ::shutdown(static_cast<int>(client_), SHUT_WR);
  Connection connection(*io_, std::exchange(server_, io::Handle::kNone),
                        {.frame_bytes_max = 4096, .receive_bytes = 1024}, *this);
  connection.let_buffer_grow();
  connection.start();
  while (!connection.gone()) io_->run_once();
  EXPECT_EQ(received_.size(), kFrames);
  EXPECT_EQ(connection.memory_bytes(), 4096u);
}

}  // namespace
}  // namespace sluice::net
