// Requests about the members and the groups.
#include <cstdint>
#include <vector>

#include "tests/client/fixture.h"

namespace sluice::client {
namespace {

using ClientMembers = ClientTest;

TEST_F(ClientMembers, ACreationIsRepeatedWithItsTokenAndNamesItsGroups) {
  std::vector<std::uint64_t> tokens;
  a.on_members = [&](int socket, const wire::ClientMembers& request) {
    tokens.push_back(request.token());
    a.reply_members(socket, request, tokens.size() == 1 ? Errc::kLeadershipLost : Errc::kOk, 4);
  };
  start({.nodes = {"a:1"}});
  client->members(1, {.change = MembersOptions::Change::kAddGroups, .groups = 2});
  flush(200);
  EXPECT_EQ(events.members.at(1).first_created, GroupId(4));
  EXPECT_NE(tokens.at(0), 0u);
  EXPECT_EQ(tokens, std::vector(2, tokens.at(0)));
}

}  // namespace
}  // namespace sluice::client
