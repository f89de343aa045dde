// Kafka's ACLs, quotas and credentials: what they allow, how they change, and their bytes.
#include "engine/access/principals.h"

#include <gtest/gtest.h>

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/access/access_file.h"
#include "engine/access/changes.h"
#include "engine/access/needs.h"
#include "engine/access/quota_meters.h"
#include "engine/tls/scram.h"
#include "wire/access_generated.h"
#include "wire/access_keys.h"

namespace sluice::access::principals_test {
namespace {

using Mechanism = CredentialChange::Mechanism;
constexpr AclResource kTopics = AclResource::kTopic;
constexpr double kKeep = Quotas::kAsBefore;
constexpr Quotas kKeepAll{{kKeep, kKeep, kKeep, kKeep}};

Edit creates(std::string name, std::vector<Acl> acls) {
  return {{std::move(name), std::move(acls), kKeepAll}};
}

Edit sets(std::string name, Mechanism mechanism, std::uint32_t iterations, std::string salt) {
  Edit edit = creates(std::move(name), {});
  const std::string salted(mechanism == Mechanism::kSha256 ? 32 : 64, 's');
  EXPECT_TRUE(tls::set_credential({mechanism, iterations, std::move(salt), salted}, edit.verifier));
  return edit;
}

Edit deletes(std::string name, Mechanism mechanism) {
  Edit edit = creates(std::move(name), {});
  (mechanism == Mechanism::kSha256 ? edit.deletes_sha_256 : edit.deletes_sha_512) = true;
  return edit;
}

Change change_of(std::vector<Edit> edits, bool is_delegated = false) {
  return {.kind = kChangePrincipals,
          .token = 1,
          .edits = std::move(edits),
          .is_delegated = is_delegated};
}

std::string hex_of(std::span<const std::byte> bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const std::byte byte : bytes) {
    text += kDigits[std::to_integer<std::size_t>(byte) / 16];
    text += kDigits[std::to_integer<std::size_t>(byte) % 16];
  }
  return text;
}

class PrincipalsTest : public ::testing::Test {
 protected:
  /// Returns the refusal. The change and the state pass through their bytes.
  std::string make(const Change& change) {
    const Change decoded = decode_change(encode(change)).value();
    EXPECT_EQ(decoded, change);
    const auto next = access::apply(state_, decoded, {.is_node = true, .name = "1"}, /*now_s=*/500);
    if (!next) return next.error();
    state_ = decode_file(encode_file({*next})).value().current;
    EXPECT_EQ(state_, *next);
    return {};
  }
  void edit(Edit one) { EXPECT_EQ(make(change_of({std::move(one)})), ""); }
  void add(User user) {
    EXPECT_EQ(make({.kind = AccessChangeKind::kAdd, .token = 1, .user = std::move(user)}), "");
  }
  [[nodiscard]] std::uint32_t on_topic(std::string_view name, std::string user = "app") const {
    return rights_of(state_, {.name = std::move(user)}).value().operations_on(kTopics, name);
  }

  State state_ = first_state({.revision = 1, .origin = 7, .mode = AccessMode::kSecure});
};

TEST_F(PrincipalsTest, TheLastCredentialEndsTheCertificatesOfItsUser) {
  edit(creates("CN=moved", {{Acl::kRead, kTopics, "orders"}}));
  for (const char* name : {"app", "moved"}) {
    edit(sets(name, Mechanism::kSha256, 4096, "salt"));
    edit(deletes(name, Mechanism::kSha256));
  }
  add({"app"});
  EXPECT_FALSE(rights_of(state_, {.name = "app", .issued_s = 400}));
  EXPECT_TRUE(rights_of(state_, {.name = "app", .issued_s = 501}));
  EXPECT_TRUE(rights_of(state_, {.name = "moved", .issued_s = 400, .has_certificate_acls = true}));
}

TEST_F(PrincipalsTest, AnOperationGivesOnlyItselfAndWhatKafkaImplies) {
  add({"app"});
  const std::vector<std::pair<std::uint32_t, std::uint32_t>> implied = {
      {Acl::kAll, Acl::kAnyOperation},
      {Acl::kRead, Acl::kDescribe},
      {Acl::kWrite, Acl::kDescribe},
      {Acl::kCreate, 0},
      {Acl::kDelete, Acl::kDescribe},
      {Acl::kAlter, Acl::kDescribe},
      {Acl::kDescribe, 0},
      {Acl::kDescribeConfigs, 0},
      {Acl::kAlterConfigs, Acl::kDescribeConfigs}};
  for (const auto& [operation, more] : implied) {
    const Acl acl{operation, kTopics, "orders"};
    edit(creates("app", {acl}));
    EXPECT_EQ(on_topic("orders"), operation | more);
    EXPECT_EQ(state_.find_principal("app")->acls, std::vector{acl});
    edit({{"app", {}, kKeepAll}, {acl}});
    EXPECT_TRUE(state_.principals.empty());
  }
}

TEST_F(PrincipalsTest, PatternsAndPrincipalsCoverOnlyWhatTheyName) {
  add({"app"});
  add({"other"});
  edit(creates("app", {{Acl::kCreate, kTopics, "a-", true},
                       {Acl::kDescribeConfigs, kTopics, "b"},
                       {Acl::kAll, kTopics, "*", true},
                       {Acl::kAll, AclResource::kConsumerGroup, "*"}}));
  edit(creates("*", {{Acl::kDescribe, kTopics, "*"}}));
  EXPECT_EQ(on_topic("a-1"), Acl::kCreate | Acl::kDescribe);
  EXPECT_EQ(on_topic("b"), Acl::kDescribeConfigs | Acl::kDescribe);
  for (const char* name : {"a", "b1"}) EXPECT_EQ(on_topic(name), Acl::kDescribe) << name;
  EXPECT_EQ(on_topic("a-1", "other"), Acl::kDescribe);
}

TEST_F(PrincipalsTest, TheAclsOfACommonNameAdmitOnlyItsCurrentCertificate) {
  const auto certificate = [](std::uint64_t issued_s) {
    return Proof{.name = "app", .issued_s = issued_s, .has_certificate_acls = true};
  };
  const Edit reads = creates("CN=app", {{Acl::kRead, kTopics, "t"}});
  EXPECT_FALSE(rights_of(state_, certificate(100)));
  edit(reads);
  const Rights rights = rights_of(state_, certificate(100)).value();
  EXPECT_EQ(rights.user, "app");
  EXPECT_EQ(rights.operations_on(kTopics, "t"), Acl::kRead | Acl::kDescribe);
  EXPECT_FALSE(rights_of(state_, {.name = "app", .issued_s = 100})) << "at another port";
  add({"app"});
  EXPECT_EQ(on_topic("t"), 0u) << "with a password";

  const Change removal{.kind = AccessChangeKind::kRemove, .token = 1, .user = {"app"}};
  state_ = access::apply(state_, removal, {.is_node = true, .name = "1"}, /*now_s=*/200).value();
  EXPECT_TRUE(state_.principals.empty());
  edit(reads);
  EXPECT_FALSE(rights_of(state_, certificate(100)));
  EXPECT_TRUE(rights_of(state_, certificate(300)));
  state_.forgotten_removal_s = 400;
  EXPECT_FALSE(rights_of(state_, certificate(300)));
}

TEST_F(PrincipalsTest, APasswordThatAnAclMayHaveSetGetsNoRightAtOtherPorts) {
  const auto grant = [&](std::string name) {
    return make({.kind = AccessChangeKind::kGrant,
                 .token = 1,
                 .user = {std::move(name), {{Grant::kRead}}}});
  };
  for (const char* name : {"early", "late", "tool"})
    edit(sets(name, Mechanism::kSha256, 4096, "salt"));
  add({"certified"});
  EXPECT_EQ(grant("early"), "");
  edit(creates("tool", {{Acl::kAlter, AclResource::kCluster, "kafka-cluster"}}));
  EXPECT_TRUE(grant("late").ends_with("add it again with this right"));
  for (const char* name : {"early", "tool", "certified"}) EXPECT_EQ(grant(name), "") << name;
}

TEST_F(PrincipalsTest, AnAclLetsNobodyInAndGivesNoRight) {
  edit(creates("app",
               {{Acl::kAll, kTopics, "*"}, {Acl::kAll, AclResource::kCluster, "kafka-cluster"}}));
  EXPECT_FALSE(rights_of(state_, {.name = "app"}));
  add({"app"});
  const Rights rights = rights_of(state_, {.name = "app"}).value();
  EXPECT_EQ(rights.operations_on(kTopics, "any"), Acl::kAnyOperation);
  EXPECT_TRUE(rights.name_grants.empty());
  for (const Need& need : kNeeds)
    EXPECT_EQ(allows(rights, need.act), need.rights == 0) << need.name;
}

TEST_F(PrincipalsTest, ARemovedUserLeavesNothingToALaterOne) {
  const Change remove{.kind = AccessChangeKind::kRemove, .token = 1, .user = {"app"}};
  for (const bool is_user : {true, false}) {
    if (is_user) add({"app"});
    edit({{"app", {{Acl::kRead, kTopics, "a"}}, {{1, 0, 0, 0}}}});
    EXPECT_EQ(make(remove), "");
    EXPECT_FALSE(needs_kafka_acls(state_));
  }
  EXPECT_TRUE(make(remove).contains("does not exist"));
}

TEST_F(PrincipalsTest, EachMechanismHasItsOwnSaltAndIterations) {
  edit(sets("app", Mechanism::kSha512, 8192, "pepper"));
  edit(sets("app", Mechanism::kSha256, 4096, "salt"));
  const auto challenge = [&](bool uses_sha_512) {
    tls::ScramServer server;
    if (uses_sha_512) server.use_sha_512();
    return server.first("n,,n=app,r=a", state_, "b").value();
  };
  EXPECT_EQ(challenge(false), "r=ab,s=c2FsdA==,i=4096");
  EXPECT_EQ(challenge(true), "r=ab,s=cGVwcGVy,i=8192");
  edit(deletes("app", Mechanism::kSha256));
  EXPECT_EQ(challenge(true), "r=ab,s=cGVwcGVy,i=8192");

  // A client gets no secret, and one of version 0.4.0 would refuse keys without iterations.
  const std::vector<std::byte> bytes = encode_for_client(state_);
  EXPECT_EQ(decode_state(bytes).value().find("app")->verifier,
            Verifier{.sha_512 = Sha512Keys{8192}});
  EXPECT_EQ(flatbuffers::GetRoot<wire::AccessState>(bytes.data())->users()->Get(1)->sha_512_keys(),
            nullptr);
}

TEST_F(PrincipalsTest, TheNativeClientLogsInWithASaltOfAnySize) {
  for (const std::size_t size_bytes : {1u, 2u, 3u, 26u, 256u}) {
    tls::Password password("secret");
    Edit wanted = creates("app", {});
    wanted.verifier = tls::Password("secret").verifier(Salt(size_bytes, 7), kIterationsLeast);
    edit(wanted);
    tls::ScramClient client("app", "a");
    tls::ScramServer server;
    const auto proof = client.last(server.first(client.first(), state_, "b").value(), password);
    EXPECT_TRUE(client.accepts(server.last(proof.value(), state_).value())) << size_bytes;
  }
}

TEST_F(PrincipalsTest, OnlyAUserThatACredentialAddedGoesWithTheLastOne) {
  add({"certified"});
  for (const char* name : {"app", "certified"}) {
    edit(sets(name, Mechanism::kSha256, 4096, "salt"));
    edit(sets(name, Mechanism::kSha512, 4096, "salt"));
    edit(deletes(name, Mechanism::kSha256));
    EXPECT_NE(state_.find(name), nullptr);
    edit(deletes(name, Mechanism::kSha512));
  }
  EXPECT_EQ(state_.find("app"), nullptr);
  EXPECT_FALSE(state_.find("certified")->verifier.has_password());
}

TEST_F(PrincipalsTest, OnlyAnAdminChangesCredentialsThatOpenOtherPorts) {
  add({"reader", {{Grant::kRead, 3, 3}}});
  add({.name = "keys", .name_grants = {{Grant::kRead, kKeyKind, "/a"}}});
  add({.name = "topics", .name_grants = {{Grant::kRead, NameKind::kTopic, "a"}}});
  for (const char* name : {"operator", "reader", "keys"}) {
    for (const Edit& one :
         {sets(name, Mechanism::kSha512, 4096, "s"), deletes(name, Mechanism::kSha256)}) {
      EXPECT_TRUE(make(change_of({one}, /*is_delegated=*/true)).contains("only an admin")) << name;
      edit(one);
    }
  }
  EXPECT_EQ(make(change_of({sets("topics", Mechanism::kSha512, 4096, "s")}, /*is_delegated=*/true)),
            "");
  EXPECT_TRUE(
      make(change_of({sets("anonymous", Mechanism::kSha512, 4096, "s")})).contains("no password"));
}

TEST_F(PrincipalsTest, EachQuotaFallsBackToTheDefault) {
  edit({{"", {}, {{100, 200, kKeep, kKeep}}}});
  edit({{"app", {}, {{5, 6, 0.5, kKeep}}}});
  edit({{"app", {}, {{kKeep, 0, kKeep, kKeep}}}});
  EXPECT_EQ(quotas_of(state_, "app"), (Quotas{{5, 200, 0.5, 0}}));
  EXPECT_EQ(quotas_of(state_, "other"), (Quotas{{100, 200, 0, 0}}));
}

TEST(QuotaMeters, AUserWaitsForWhatExceedsItsBurst) {
  constexpr std::uint64_t kSecondNs = 1'000'000'000, kNowNs = 100 * kSecondNs;
  QuotaMeters meters(Quotas{{1000, 0, 50, 0.5}});
  EXPECT_EQ(meters.spend(Quota::kProducedBytes, 1000, kNowNs), 0u);
  EXPECT_EQ(meters.spend(Quota::kProducedBytes, 2000, kNowNs), 2 * kSecondNs);
  EXPECT_EQ(meters.spend(Quota::kProducedBytes, 0, kNowNs + 2 * kSecondNs), 0u);
  EXPECT_EQ(meters.spend(Quota::kFetchedBytes, 1u << 30, kNowNs), 0u);
  EXPECT_EQ(meters.spend(Quota::kRequestTime, kSecondNs, kNowNs), kSecondNs);
  EXPECT_EQ(meters.spend(Quota::kPartitionChanges, 6, kNowNs), 2 * kSecondNs);
}

TEST_F(PrincipalsTest, TheStoreIsBounded) {
  const auto many = [](std::size_t count, std::size_t name_bytes) {
    std::vector<Acl> acls;
    for (std::size_t i = 0; i < count; ++i)
      acls.push_back({Acl::kRead, kTopics, std::to_string(i) + std::string(name_bytes, 'x')});
    return acls;
  };
  edit(creates("a", many(1500, 250)));
  EXPECT_TRUE(make(change_of({creates("b", many(500, 250))})).contains("510 KiB"));
  edit(creates("b", many(kAclsMax - 1500, 0)));
  EXPECT_TRUE(make(change_of({creates("c", many(1, 0))})).contains("5000 patterns"));
  EXPECT_LE(encode(Copy{state_, state_}).size(), kEnvelopeBytesMax);
}

TEST(PrincipalBytes, MalformedEditsAreRefused) {
  std::vector<Edit> edits;
  for (const Acl& acl :
       {Acl{0, kTopics, "a"}, Acl{2, kTopics, "a"}, Acl{1 << 16, kTopics, "a"},
        Acl{Acl::kRead, AclResource{1}, "a"}, Acl{Acl::kRead, AclResource{8}, "a"},
        Acl{Acl::kRead, kTopics, "", true}, Acl{Acl::kRead, kTopics, std::string(256, 'a')}})
    edits.push_back(creates("app", {acl}));
  for (const double quota : {-2.0, std::nan(""), 1e19}) edits.push_back({{"app", {}, {{quota}}}});
  edits.push_back(creates("", {{Acl::kRead, kTopics, "a"}}));
  edits.push_back({{"app", {}, kKeepAll}, {}, {{Grant::kRead, kKeyKind, "/a"}}});
  for (const Mechanism mechanism : {Mechanism::kSha256, Mechanism::kSha512}) {
    edits.push_back(sets("a b", mechanism, 4096, "salt"));
    edits.push_back(sets("app", mechanism, 4095, "salt"));
    edits.push_back(sets("app", mechanism, kIterationsMax + 1, "salt"));
    edits.push_back(sets("app", mechanism, 4096, ""));
    edits.push_back(sets("app", mechanism, 4096, std::string(257, 's')));
  }
  for (const Edit& edit : edits)
    EXPECT_FALSE(decode_change(encode(change_of({edit})))) << &edit - edits.data();
  // The older kinds of change need no feature, so they cannot store such a credential.
  Change password{.kind = AccessChangeKind::kPassword, .token = 1, .user = {"app"}};
  password.user.verifier = sets("app", Mechanism::kSha256, 4096, "salt").verifier;
  EXPECT_FALSE(decode_change(encode(password)));
}

TEST_F(PrincipalsTest, NoDamagedChangeMakesAStateThatANodeCannotRead) {
  Edit wanted{{"anna", {{Acl::kRead, AclResource::kTopic, "a-", true}}, {{1000, -1, 0.5, 0}}},
              {{Acl::kAll, AclResource::kConsumerGroup, "*"}},
              {{Grant::kAdmin, NameKind::kTopic, "a-", true}}};
  wanted.verifier = {.iterations = 8192, .salt = {1, 2, 3}, .sha_512 = Sha512Keys{}};
  const std::vector<std::byte> bytes =
      encode(Change{.kind = kChangePrincipals, .token = 2, .edits = {wanted}});
  std::size_t applied = 0;
  for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
    std::vector<std::byte> damaged = bytes;
    damaged[bit / 8] ^= std::byte{1} << bit % 8;
    const auto change = decode_change(damaged);
    if (!change) continue;
    const auto next = access::apply(state_, *change, {.name = "operator"});
    if (!next) continue;
    ++applied;
    EXPECT_EQ(decode_copy(encode(Copy{*next})).value().current, *next) << bit;
  }
  EXPECT_GT(applied, 0u);
}

TEST_F(PrincipalsTest, TheBytesAreAsReleased) {
  Edit wanted = sets("app", Mechanism::kSha512, 8192, "pepper");
  wanted.principal = {
      "app", {{Acl::kRead | Acl::kWrite, kTopics, "a-", true}}, {{1000, kKeep, 0.5, 0}}};
  wanted.deleted = {{Acl::kAll, AclResource::kConsumerGroup, "*"}};
  wanted.verifier.sha_512->stored_key = wanted.verifier.sha_512->server_key = {1};
  const Change change = change_of({wanted}, /*is_delegated=*/true);
  EXPECT_EQ(encode_file({state_})[4], std::byte{1});
  EXPECT_EQ(make(change), "");
  EXPECT_EQ(describe(change),
            "principal app create Read,Write on topic a-* delete All on consumer_group * "
            "producer_byte_rate=1000 request_percentage=0.5 controller_mutation_rate=0 set "
            "SCRAM-SHA-512");
  EXPECT_EQ(hex_of(encode(change)),
            "1c000000000000001400180005000c00060000000000000008000700140000000009010110000000"
            "010000000000000000000000010000001000000000000a001200040008000c000a00000010010000"
            "d40000002400000000001e001400040000000000000000000000000000000000080000000c001000"
            "1e000000a00000001800000000200000040000000600000070657070657200008000000001000000"
            "00000000000000000000000000000000000000000000000000000000000000000000000000000000"
            "00000000000000000000000000000000000000000100000000000000000000000000000000000000"
            "00000000000000000000000000000000000000000000000000000000000000000000000000000000"
            "00000000030000006170700001000000100000000c0010000700080000000c000c00000000000003"
            "0800000004000000010000002a000e002800040008000c0014001c000e0000005000000020000000"
            "0000000000408f40000000000000f0bf000000000000e03f0000000001000000100000000c001000"
            "0600080007000c000c00000000000201080000001800000002000000612d00000300000061707000");
  EXPECT_EQ(hex_of(encode_file({state_})),
            "534c554103000000cf6282ae712a2a540c000000000006000a000400060000001c00000000001600"
            "28001400000000001c000700080000000c0010001600000000000003b00000008800000018000000"
            "0100000000000000070000000000000000000000010000001400000000000e002000040008000c00"
            "000014000e00000048000000180000000000000000408f40000000000000e03f0000000001000000"
            "100000000c0010000600080007000c000c00000000000201080000001800000002000000612d0000"
            "03000000617070002000000000000000000000000000000000000000000000000000000000000000"
            "0000000003000000200100005c0000000c00000008000c0004000800080000001800000004000000"
            "0100000000000000ffffffff10000000080000006f70657261746f72000000002000200008000000"
            "00000000000000000000180000000c0000001000140007002000000000000001a800000020000000"
            "002000000c0000000200000000000000060000007065707065720000800000000100000000000000"
            "00000000000000000000000000000000000000000000000000000000000000000000000000000000"
            "00000000000000000000000000000000010000000000000000000000000000000000000000000000"
            "00000000000000000000000000000000000000000000000000000000000000000000000000000000"
            "03000000617070000000060008000400060000000400000009000000616e6f6e796d6f7573000000");
}

}  // namespace
}  // namespace sluice::access::principals_test
