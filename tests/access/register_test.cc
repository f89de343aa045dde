// The users on three nodes, while leaders change and nodes crash.
#include "engine/access/register.h"

#include <gtest/gtest.h>

#include <array>
#include <string>

#include "engine/access/access_file.h"
#include "engine/access/changes.h"
#include "wire/access_export.h"

namespace sluice::access {
namespace {

class Registers : public ::testing::Test {
 protected:
  static constexpr std::array kNodes = {NodeId(1), NodeId(2), NodeId(3)};

  State next(std::uint64_t term, const std::string& user) const {
    State state = first_.current;
    state.mark.revision += 1;
    state.mark.term = term;
    state.users.push_back({user, {{Grant::kRead}}});
    return state;
  }
  void store(std::size_t node) { nodes_[node].on_stored(nodes_[node].held()); }
  /// The first exchange has the marks, the second one the users.
  void talk(std::size_t a, std::size_t b) {
    for (int i = 0; i < 2; ++i) {
      nodes_[b].hear(kNodes[a], nodes_[a].copy_for(kNodes[b]));
      nodes_[a].hear(kNodes[b], nodes_[b].copy_for(kNodes[a]));
    }
  }

  const Copy first_{first_state({.revision = 1, .origin = 7, .mode = AccessMode::kSecure})};
  std::array<Register, 3> nodes_{Register(kNodes[0], first_), Register(kNodes[1], first_),
                                 Register(kNodes[2], first_)};
};

TEST_F(Registers, AnOfferCountsOnlyWhereItIsStored) {
  nodes_[0].offer(next(1, "x"));
  store(0);
  talk(0, 1);
  EXPECT_FALSE(nodes_[0].majority(kNodes, &Register::has_offer));
  store(1);
  talk(0, 1);
  EXPECT_TRUE(nodes_[0].majority(kNodes, &Register::has_offer));
  EXPECT_EQ(nodes_[1].held().current, first_.current) << "it is not committed";
}

TEST_F(Registers, TheOfferOfADeposedLeaderNeverBecomesCurrent) {
  nodes_[0].offer(next(1, "x"));
  nodes_[1].offer(next(2, "y"));
  store(0);
  store(1);
  talk(1, 2);
  store(2);
  nodes_[0].on_committed(next(2, "y").mark);
  EXPECT_TRUE(nodes_[0].is_behind());
  talk(0, 2);  // the new leader is lost
  EXPECT_FALSE(nodes_[0].is_behind());
  EXPECT_EQ(nodes_[0].held().current, next(2, "y"));
}

TEST_F(Registers, RestoredUsersReachOnlyNodesWhoseCatalogueHasThem) {
  State restored = next(1, "x");
  restored.mark = restored_mark(restored.mark);
  nodes_[0] = Register(kNodes[0], Copy{restored});
  talk(0, 1);
  EXPECT_EQ(nodes_[1].held(), first_);
  EXPECT_FALSE(nodes_[1].is_behind());
  nodes_[2].on_committed(restored.mark);
  EXPECT_TRUE(nodes_[2].is_behind()) << "the mark does not imply the users";
  talk(0, 2);
  EXPECT_EQ(nodes_[2].held().current, restored);
}

TEST_F(Registers, EachByteOfTheFileIsGuarded) {
  const Copy copy{first_.current, next(1, "x")};
  auto bytes = encode_file(copy);
  EXPECT_EQ(decode_file(bytes), copy);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    EXPECT_FALSE(decode_file(std::span(bytes).first(at))) << at;
    bytes[at] ^= std::byte{4};
    EXPECT_FALSE(decode_file(bytes)) << at;
    bytes[at] ^= std::byte{4};
  }
}

}  // namespace
}  // namespace sluice::access
