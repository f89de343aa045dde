#include "tools/client/answers.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tools/cli/json.h"
#include "tools/cli/text.h"

namespace sluice::tools {
namespace {

TEST(Answers, AppendInEachOfItsFourOutcomes) {
  client::AppendOutcome outcome;
  outcome.status = client::Status::kOk;
  outcome.index = Index(42);
  outcome.term = Term(3);
  EXPECT_EQ(append_json(outcome).dump(), R"({"ok":true,"index":42,"term":3})");

  outcome = {};
  outcome.status = client::Status::kRefused;
  outcome.code = Errc::kTooLarge;
  EXPECT_EQ(append_json(outcome)["error"], "refused");
  EXPECT_EQ(append_json(outcome)["code"], "too_large");
  EXPECT_FALSE(append_json(outcome)["message"].get<std::string>().empty());
  EXPECT_FALSE(append_json(outcome).contains("index"));

  outcome.status = client::Status::kNotLeader;
  outcome.code = Errc::kNotLeader;
  outcome.leader = NodeId(3);
  EXPECT_EQ(append_json(outcome)["error"], "not_leader");
  EXPECT_EQ(append_json(outcome)["leader_id"], 3);

  outcome = {};
  outcome.status = client::Status::kUnknown;
  outcome.code = Errc::kTimeout;
  EXPECT_EQ(append_json(outcome)["error"], "unknown");
  EXPECT_EQ(append_json(outcome)["code"], "timeout");
}

TEST(Answers, ATrimThatIsRefusedNamesTheWayOut) {
  std::vector<client::NodeStatus> nodes(2);
  for (std::uint32_t i = 0; i < 2; ++i) {
    nodes[i].node = NodeId(i + 1);
    nodes[i].reachable = true;
    client::GroupState& group = nodes[i].groups.emplace_back();
    group.group = GroupId(3);
    group.commit_index = group.durable_index = Index(i == 0 ? 100 : 40);
  }
  const auto explained = [&](Errc code) {
    return explain_trim(code, Index(90), GroupId(3), nodes);
  };
  EXPECT_TRUE(explained(Errc::kInvalidRequest).contains("needs a snapshot"));
  EXPECT_EQ(explain_trim(Errc::kInvalidRequest, Index(102), GroupId(3), nodes),
            "the last committed entry of group 3 has index 100: choose --first 101 or less");
  EXPECT_EQ(explained(Errc::kOverloaded),
            "node 2 has copied entries up to 40 only: wait until it has all before index 90, or "
            "replace it (sluice member replace 2)");
  nodes[1] = {};
  nodes[1].address = "host:2";
  EXPECT_NE(explained(Errc::kOverloaded).find("the node at host:2 is not reachable"),
            std::string::npos);
}

TEST(Answers, ATrimThatWaitsForAFullFollowerNamesIt) {
  std::vector<client::NodeStatus> nodes(2);
  nodes[1].node = NodeId(2);
  nodes[1].space.disk_full = true;
  client::GroupState& leader = nodes[0].groups.emplace_back();
  client::GroupState& follower = nodes[1].groups.emplace_back();
  leader.role = 3;
  leader.first_index = Index(1);
  leader.last_index = leader.durable_index = Index(100);
  const auto names_it = [&](Errc code, Index first) {
    return explain_trim(code, first, GroupId(0), nodes).contains("free space on node 2");
  };
  EXPECT_TRUE(names_it(Errc::kTimeout, Index(30))) << "both have restarted";
  follower.commit_index = Index(40);
  EXPECT_TRUE(names_it(Errc::kInvalidRequest, Index(30)));
  EXPECT_FALSE(names_it(Errc::kInvalidRequest, Index(102))) << "beyond the log";
  leader.commit_index = Index(90);
  EXPECT_FALSE(names_it(Errc::kInvalidRequest, Index(95))) << "the others commit";
}

TEST(Answers, NotLeaderWithoutAHintSaysZero) {
  client::AppendOutcome outcome;
  outcome.status = client::Status::kNotLeader;
  outcome.code = Errc::kNotLeader;
  EXPECT_EQ(append_json(outcome)["leader_id"], 0);
}

TEST(Answers, ASequenceGapNamesTheExpectedOne) {
  client::AppendOutcome outcome;
  outcome.status = client::Status::kRefused;
  outcome.code = Errc::kSequenceGap;
  outcome.expected = Sequence(9);
  EXPECT_EQ(append_json(outcome)["code"], "sequence_gap");
  EXPECT_EQ(append_json(outcome)["expected_sequence"], 9);
}

TEST(Answers, EntriesAsTextAsBase64OrInternal) {
  const std::string bytes("\xFF\x00", 2);
  client::ReadOutcome outcome;
  outcome.commit_index = Index(57);
  outcome.entries = {{Index(1), Term(1), true, {}},
                     {Index(2), Term(1), false, as_bytes("t\xC3\xA4\"")},
                     {Index(3), Term(2), false, as_bytes(bytes)},
                     {Index(4), Term(2), false, {}}};
  EXPECT_EQ(read_json(outcome).dump(),
            R"({"ok":true,"commit_index":57,"entries":[{"index":1,"term":1,"internal":true},)"
            "{\"index\":2,\"term\":1,\"data\":\"t\xC3\xA4\\\"\"},"
            R"({"index":3,"term":2,"data_base64":"/wA="},{"index":4,"term":2,"data":""}]})");
}

TEST(Answers, ReadErrors) {
  client::ReadOutcome outcome;
  outcome.code = Errc::kTrimmed;
  outcome.first_index = Index(100);
  EXPECT_EQ(read_json(outcome)["error"], "trimmed");
  EXPECT_EQ(read_json(outcome)["first_index"], 100);
  outcome.code = Errc::kUnreachable;
  EXPECT_EQ(read_json(outcome)["error"], "unreachable");
  EXPECT_EQ(read_json(outcome)["ok"], false);
  EXPECT_FALSE(read_json(outcome).contains("entries"));
}

TEST(Answers, StatusOfANode) {
  client::NodeStatus status;
  status.node = NodeId(2);
  status.reachable = true;
  status.address = "h:1";
  status.fsync_policy = "always";
  status.groups = {{GroupId(0), 3, Term(4), NodeId(2), Index(1), Index(9), Index(8), Index(7)}};
  const Json json = status_json(status);
  EXPECT_EQ(json["node_id"], 2);
  EXPECT_EQ(json["reachable"], true);
  EXPECT_EQ(json["fsync"], "always");
  EXPECT_EQ(json["groups"][0].dump(),
            R"({"group":0,"role":"leader","term":4,"leader_id":2,"first_index":1,"last_index":9,)"
            R"("durable_index":8,"commit_index":7,"at_rest":false,"log_bytes":0})");
  const client::NodeStatus away;
  EXPECT_EQ(status_json(away)["reachable"], false);
  EXPECT_TRUE(status_json(away)["node_id"].is_null());
}

TEST(Answers, RolesByTheirNumberOnTheWire) {
  EXPECT_EQ(role_name(0), "follower");
  EXPECT_EQ(role_name(1), "pre_candidate");
  EXPECT_EQ(role_name(2), "candidate");
  EXPECT_EQ(role_name(3), "leader");
  EXPECT_EQ(role_name(200), "unknown");
}

}  // namespace
}  // namespace sluice::tools
