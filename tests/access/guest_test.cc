// One connection while the users change, and its lines in the audit log.
#include "engine/access/guest.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "engine/access/changes.h"

namespace sluice::access {
namespace {

using Words = std::vector<std::string>;

class GuestTest : public ::testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove(path_); }

  static Policy policy(AccessMode mode, bool has_anna) {
    State state = first_state({.revision = 1, .origin = 7, .mode = mode});
    if (has_anna) state.users.insert(state.users.begin(), {"anna", {{Grant::kAdmin}}});
    return {state};
  }

  Words outcomes() {
    EXPECT_EQ(audit_.flush(), "");
    const std::string key = R"("outcome":")";
    Words all;
    std::ifstream file(path_);
    for (std::string line; std::getline(file, line);) {
      const std::size_t at = line.find(key) + key.size();
      all.push_back(line.substr(at, line.find('"', at) - at));
    }
    return all;
  }

  const std::string path_ = "guest_test_" + std::to_string(::getpid());
  AuditLog audit_{path_, 1u << 20, NodeId(1)};
  Guest guest_{audit_, "127.0.0.1:1"};
};

TEST_F(GuestTest, TheConnectionOfARemovedUserEndsAlsoInTheModeBoth) {
  guest_.proof.name = "anna";
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kOpen, false)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kBoth, false)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kBoth, true)));
  EXPECT_FALSE(guest_.follow(policy(AccessMode::kBoth, false)));
}

TEST_F(GuestTest, APasswordDoesNotCountForALaterUserOfItsName) {
  guest_.proof.name = "anna";
  guest_.by_password = true;
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kSecure, true)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kOpen, false)));
  EXPECT_TRUE(guest_.follow(policy(AccessMode::kBoth, true)));
  EXPECT_EQ(guest_.rights().user, kAnonymous);
}

TEST_F(GuestTest, AnActNeverGetsTheAnswerOfAnotherWithItsId) {
  guest_.begin({Act::kTransfer, 5, GroupId(1)});
  guest_.begin({Act::kTransfer, 5, GroupId(1)});
  guest_.begin({Act::kDelete, 5, GroupId(1)});
  guest_.on_answer(5, Errc::kNotLeader);
  guest_.on_answer(5, Errc::kTimeout);
  guest_.on_answer(5, Errc::kOk);
  guest_.begin({Act::kDelete, 5, GroupId(2)});
  guest_.on_answer(5, Errc::kOk);
  EXPECT_EQ(outcomes(), (Words{"unknown", "unknown", "unknown", "ok"}));
}

}  // namespace
}  // namespace sluice::access
