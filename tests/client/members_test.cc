// Requests about the members and the groups.
#include <cstdint>
#include <vector>

#include "tests/client/fixture.h"
#include "wire/config_record.h"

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

TEST_F(ClientMembers, AnOwnerGoesToTheLeaderOfItsGroupUnlessThatCannotKnowOwners) {
  const GroupOwner owner{GroupOwner::Kind::kListener, "kafka", "orders", 3};
  std::vector<GroupOwner> received;
  b.on_members = c.on_members = [&](int socket, const wire::ClientMembers& request) {
    received.push_back(*decode_config({request.config()->data(), request.config()->size()})->owner);
    b.reply_members(socket, request, Errc::kOk);
  };
  c.features = c.active_features = kFloor;
  start();
  for (const std::uint32_t group : {1u, 2u}) {
    client->members(
        group,
        {.change = MembersOptions::Change::kSetOwner, .group = GroupId(group), .owner = owner});
  }
  flush(10);
  EXPECT_EQ(events.members.at(1).code, Errc::kOk);
  EXPECT_EQ(events.members.at(2).code, Errc::kVersionInactive);
  EXPECT_EQ(received, std::vector{owner});
}

}  // namespace
}  // namespace sluice::client
