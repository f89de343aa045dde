#include "engine/access/waiting_trims.h"

#include <gtest/gtest.h>

#include <array>
#include <string>

namespace sluice::access {
namespace {

using Trims = WaitingTrims<char>;
constexpr std::array<std::byte, 8> kEnvelope{};
const FrameView kFrame{FrameKind::kClientTrim, kEnvelope, {}, 0};

/// Returns the connections that were served.
std::string serve(Trims& trims, std::size_t count_max) {
  std::string order;
  trims.serve_in_turn([&](char key, Trims::Trim&) {
    if (order.size() == count_max) return Trims::Served::kLater;
    order += key;
    return Trims::Served::kYes;
  });
  return order;
}

TEST(WaitingTrims, ConnectionsTakeTurnsAlsoIfATickServesOne) {
  Trims trims;
  for (const char key : std::string("aaaabcc")) trims.add(key, kFrame);
  EXPECT_EQ(serve(trims, 1), "a");
  EXPECT_EQ(serve(trims, 1), "b");
  EXPECT_FALSE(trims.has_some_of('b'));
  EXPECT_EQ(serve(trims, 100), "cacaa");
}

TEST(WaitingTrims, ItIsBoundedAndAConnectionThatEndsGivesItsRoomBack) {
  Trims trims;
  std::size_t count = 0;
  for (char key = 'a'; key < 'z'; ++key) {
    for (; trims.has_room(key, kFrame); ++count) trims.add(key, kFrame);
    EXPECT_TRUE(key != 'a' || count == Trims::kEachMax);
  }
  EXPECT_EQ(count, Trims::kAllMax);
  trims.serve_in_turn([](char key, Trims::Trim&) {
    return key == 'a' ? Trims::Served::kConnectionGone : Trims::Served::kLater;
  });
  EXPECT_FALSE(trims.has_some_of('a'));
  EXPECT_TRUE(trims.has_room('z', kFrame));
}

}  // namespace
}  // namespace sluice::access
