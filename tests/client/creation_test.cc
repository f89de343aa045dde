// Which groups a request has created, from the answers of new and of older nodes.
#include <cstdint>
#include <deque>
#include <vector>

#include "tests/client/fixture.h"

namespace sluice::client {
namespace {

class ClientCreation : public ClientTest {
 protected:
  struct Answer {
    std::uint32_t groups = 0;
    bool has_own_token = true;
    std::uint32_t offsets_group = 0;
    std::uint32_t first_created = 0;  // 0 from a node of 0.4.0
  };

  /// Asks for two groups. The last answer is repeated.
  MembersOutcome create(std::deque<Answer> answers) {
    a.on_members = [&](int socket, const wire::ClientMembers& request) {
      tokens_.push_back(request.token());
      reply(socket, request, answers.front());
      if (answers.size() > 1) answers.pop_front();
    };
    start({.nodes = {"a:1"}});
    client->members(1, {.change = MembersOptions::Change::kAddGroups, .groups = 2});
    flush(6000);
    a.on_members = nullptr;
    return events.members.at(1);
  }

  void reply(int socket, const wire::ClientMembers& request, const Answer& answer) {
    flatbuffers::FlatBufferBuilder inner;
    const auto members = inner.CreateVector(std::vector<flatbuffers::Offset<wire::Member>>{});
    wire::CatalogueBuilder catalogue(inner);
    catalogue.add_members(members);
    catalogue.add_groups(answer.groups);
    catalogue.add_groups_token(request.token() + (answer.has_own_token ? 0 : 1));
    catalogue.add_offsets_group(answer.offsets_group);
    inner.Finish(catalogue.Finish());

    flatbuffers::FlatBufferBuilder envelope;
    const auto bytes = envelope.CreateVector(inner.GetBufferPointer(), inner.GetSize());
    wire::ClientMembersReplyBuilder table(envelope);
    table.add_request_id(request.request_id());
    table.add_groups(answer.first_created != 0 ? answer.first_created + 2 : answer.groups);
    table.add_catalogue(bytes);
    table.add_first_created(answer.first_created);
    envelope.Finish(table.Finish());
    a.send_frame(socket, FrameKind::kClientMembersReply, envelope);
  }

  std::vector<std::uint64_t> tokens_;
};

TEST_F(ClientCreation, TheGroupsThatANodeNamesCount) {
  const MembersOutcome outcome =
      create({{.groups = 20, .has_own_token = false, .first_created = 4}});
  EXPECT_EQ(outcome.first_created, GroupId(4));
  ASSERT_EQ(tokens_.size(), 1u);
  EXPECT_NE(tokens_[0], 0u);
}

TEST_F(ClientCreation, AnOlderNodeCreatedTheNewestGroupsButTheOffsetsGroup) {
  const MembersOutcome outcome = create({{.groups = 7, .offsets_group = 6}});
  EXPECT_EQ(outcome.first_created, GroupId(4));
  EXPECT_EQ(outcome.groups, 6u);
}

TEST_F(ClientCreation, AnOlderNodeIsAskedAgainIfAnotherRequestCameLater) {
  const MembersOutcome outcome =
      create({{.groups = 7, .has_own_token = false}, {.groups = 9, .offsets_group = 3}});
  EXPECT_EQ(outcome.first_created, GroupId(7));
  EXPECT_EQ(tokens_, std::vector(2, tokens_.at(0)));
}

TEST_F(ClientCreation, WithoutProofTheOutcomeIsUnknown) {
  const MembersOutcome outcome = create({{.groups = 7, .has_own_token = false}});
  EXPECT_EQ(outcome.code, Errc::kTimeout);
  EXPECT_EQ(outcome.first_created, std::nullopt);
}

}  // namespace
}  // namespace sluice::client
