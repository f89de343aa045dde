// engine/serving/name_requests: what the keeper of the names is asked for a user.
#include "engine/serving/name_requests.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "engine/access/guest.h"
#include "tests/serving/fixture.h"

namespace sluice::serving::name_requests_test {
namespace {

class NameRequestsTest : public ServingTest {
 protected:
  static constexpr std::uint64_t kToken = 77;

  void SetUp() override {
    access::State state;
    state.mark = {.revision = 1, .origin = 7, .mode = AccessMode::kSecure};
    state.users = {{"anna"}};
    state.users[0].name_grants = {{Grant::kCreate, NameKind::kLog, "acme/", true, 5},
                                  {Grant::kCreate, NameKind::kLog, "acme/eu/", true, 2},
                                  {Grant::kRead, NameKind::kLog, "acme/us/", true}};
    guest_.proof.name = "anna";
    ASSERT_TRUE(guest_.follow({state}));
    add_client().session.guest = &guest_;
  }

  names::Request creation(const char* name) {
    flatbuffers::FlatBufferBuilder out;
    const auto text = out.CreateString(name);
    wire::ClientMembersBuilder request(out);
    request.add_change(wire::MemberChange::AddGroups);
    request.add_groups(1);
    request.add_token(kToken);
    request.add_name(text);
    out.Finish(request.Finish());
    return name_request_of(clients_[0].session,
                           *flatbuffers::GetRoot<wire::ClientMembers>(out.GetBufferPointer()))
        .value();
  }

  access::AuditLog audit_{node_.directory() + "/audit.log", 1u << 20, NodeId(1)};
  access::Guest guest_{audit_, "127.0.0.1:1"};
};

TEST_F(NameRequestsTest, ATenantsTokenStandsOnlyForACreationOfTheSameName) {
  EXPECT_NE(creation("acme/a").token, kToken);
  EXPECT_NE(creation("acme/a").token, creation("acme/b").token);
  EXPECT_EQ(creation("acme/a").token, creation("acme/a").token);
}

TEST_F(NameRequestsTest, EachGrantThatCreatesTheNameBringsItsCount) {
  EXPECT_EQ(creation("acme/eu/a").quotas.size(), 2u);
  const std::vector<names::Quota> quotas = creation("acme/us/a").quotas;
  ASSERT_EQ(quotas.size(), 1u);
  EXPECT_EQ(quotas[0].prefix, "acme/");
  EXPECT_EQ(quotas[0].count_max, 5u);
}

}  // namespace
}  // namespace sluice::serving::name_requests_test
