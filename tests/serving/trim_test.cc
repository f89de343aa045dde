// engine/serving/trim: trims that have to wait.
#include "engine/serving/trim.h"

#include <gtest/gtest.h>

#include "tests/serving/fixture.h"

namespace sluice::serving {
namespace {

class TrimTest : public ServingTest {
 protected:
  Taken ask(std::uint64_t request_id, Index first) {
    flatbuffers::FlatBufferBuilder envelope;
    wire::ClientTrimBuilder trim(envelope);
    trim.add_request_id(request_id);
    trim.add_group(node_.group().id.value());
    trim.add_first_index(first.value());
    envelope.Finish(trim.Finish());
    const auto bytes = std::as_bytes(std::span(envelope.GetBufferPointer(), envelope.GetSize()));
    return trims_.on_frame(client_.session, {FrameKind::kClientTrim, bytes, {}, 0});
  }

  Client& client_ = add_client();
  TrimRequests trims_{node_.io(), node_.groups(), waiting_, subscriptions_, events()};
};

TEST_F(TrimTest, ATrimThatWaitsForAnUnfoldingHoldsUpNoOtherRequest) {
  client_.session.names_cluster = true;
  node_.lead();
  for (int i = 0; i < 4; ++i) ASSERT_EQ(node_.propose().answer, group::Proposed::Answer::kPlaced);
  node_.commit_all();
  node_.fold(Index(2), Index(5));

  ASSERT_EQ(ask(7, Index(4)), Taken::kYes);
  trims_.tick();
  EXPECT_EQ(node_.group().index.last_index(), Index(5)) << "it was proposed before the unfolding";
  ASSERT_TRUE(node_.unfold_if_wanted());
  trims_.tick();
  trims_.tick();
  EXPECT_EQ(node_.group().index.last_index(), Index(6));
  EXPECT_TRUE(take_sent(client_).empty()) << "it was answered before its commit";

  node_.commit_all();
  node_.groups().apply_trims(node_.group());
  trims_.on_committed(node_.group());
  const std::vector<std::uint64_t> words = take_sent(client_);
  const auto bytes = std::as_bytes(std::span(words));
  const auto frame = parse_frame(bytes, bytes.size());
  ASSERT_TRUE(frame);
  const auto reply = envelope_as<wire::ClientTrimReply>(*frame);
  ASSERT_TRUE(reply);
  EXPECT_EQ((*reply)->request_id(), 7u);
  EXPECT_EQ((*reply)->first_index(), 4u);
}

}  // namespace
}  // namespace sluice::serving
