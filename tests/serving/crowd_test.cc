#include "engine/serving/crowd.h"

#include <gtest/gtest.h>

#include <vector>

namespace sluice::serving {
namespace {

constexpr std::uint64_t kBeginNs = 1'000'000'000;

/// The clients take turns with a frame every `pause_ns`, for 50 ms.
bool is_crowd(std::size_t client_count, std::uint64_t pause_ns) {
  Crowd crowd;
  std::vector<std::uint64_t> clients(client_count);
  std::uint64_t now_ns = kBeginNs;
  for (std::size_t i = 0; now_ns < kBeginNs + 50'000'000; ++i, now_ns += pause_ns) {
    crowd.note(clients[i % client_count], now_ns);
  }
  EXPECT_FALSE(crowd.is_there(now_ns + Crowd::kLastsNs)) << "it ends with the frames";
  return crowd.is_there(now_ns);
}

TEST(Crowd, ItNeedsManyClientsAndManyFrames) {
  EXPECT_TRUE(is_crowd(128, 30'000));
  EXPECT_FALSE(is_crowd(127, 1000));
  EXPECT_FALSE(is_crowd(10'000, 50'000));
}

}  // namespace
}  // namespace sluice::serving
