// A directory below the floor, on a simulated disk: how it is raised, and when.
#include <gtest/gtest.h>

#include <map>

#include "engine/bootstrap/call.h"
#include "engine/bootstrap/waiting_port.h"
#include "engine/io/blocking.h"
#include "engine/net/frames.h"
#include "engine/node/node_start.h"
#include "engine/storage/identity_version_3.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/small_file.h"
#include "engine/storage/stream_reader.h"
#include "segments/signed_header.h"
#include "tests/sim/lab.h"
#include "wire/checksum.h"

namespace sluice::sim {
namespace {

enum class Age : std::uint8_t { kWithoutManifests, kWithoutFeatures, kWithSomeFeatures };

/// The directory of node 1 on machine 0, as an older release left it.
struct OldDirectory {
  static constexpr const char* kSpare = "/data/shard-1/spare-7";

  explicit OldDirectory(Age age = Age::kWithoutFeatures, std::uint64_t seed = 1) : lab(seed) {
    lab.run_program([&](SimIo& io) {
      identity = open(io).value().identity;
      std::vector<std::byte> block(storage::kIdentityBytes);
      EXPECT_EQ(storage::replace_file(io, kSpare, std::vector<std::byte>(64u << 10)), 0);
      storage::encode_identity(identity, block);
      if (age == Age::kWithSomeFeatures)
        storage::encode_node_record({.identity = identity, .counter = 2, .features = {7, 7}},
                                    block);
      if (age == Age::kWithoutManifests) {
        block[segments::kHeaderVersionOffset] = std::byte{1};
        segments::sign_header(block, 112);
        for (const char* name : {"0.manifest.a", "0.manifest.b", "1.manifest.a", "1.manifest.b"})
          EXPECT_EQ(disk().unlink(std::string("/data/shard-") + name), 0);
      }
      for (const char* path : {"/data/identity.a", "/data/identity.b"})
        EXPECT_EQ(storage::replace_file(io, path, block), 0);
      for (const char* path : {"/data", "/data/shard-1"})
        EXPECT_EQ(io::sync_directory(io, path), 0);
    });
  }

  static std::expected<storage::OpenDirectory, std::string> open(SimIo& io) {
    auto opened = storage::open_directory(
        io, "/data", {.directory = {}, .node = NodeId(1), .cluster_name = "old"}, 2);
    if (opened) io.close(opened->lock);
    return opened;
  }

  Disk& disk() { return *lab.machines[0].disk; }
  void fill_disk() { disk().capacity_pages = disk().pages_in_use(); }

  std::map<std::string, std::vector<std::byte>> files() {
    std::map<std::string, std::vector<std::byte>> all;
    const std::vector<std::string> names = disk().list("/data").value();
    for (const std::string& name : names)
      all[name] = disk().peek("/data/" + name, 0, disk().size("/data/" + name).value_or(0));
    return all;
  }

  void expect_raised() {
    for (const char* name : {"identity.a", "identity.b"}) {
      const auto record = storage::decode_node_record(files()[name]);
      ASSERT_TRUE(record) << name;
      EXPECT_EQ(record->identity, identity);
      EXPECT_EQ(record->features, (FeatureState{kFloor, kFloor}));
    }
    for (const char* name : {"0.manifest.a", "0.manifest.b", "1.manifest.a", "1.manifest.b"})
      EXPECT_TRUE(files().contains(std::string("shard-") + name)) << name;
  }

  Lab lab;
  storage::DirectoryIdentity identity;
};

/// Ends a start after each of its events, by a kill or a power failure. The next one must succeed.
void crash_at_each_step(Age age, const std::function<void(OldDirectory&)>& prepare) {
  constexpr std::uint64_t kSeedsPerStep = 4;
  bool has_ended = false;
  for (std::uint64_t seed = 0; !has_ended && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    OldDirectory old(age, seed);
    prepare(old);
    Process& first = old.lab.start(0, [](SimIo& io) { EXPECT_TRUE(OldDirectory::open(io)); });
    for (std::uint64_t step = 0; step <= seed / kSeedsPerStep; ++step) old.lab.world.step();
    has_ended = first.ended();
    if (seed % kSeedsPerStep == 0) {
      first.kill();
    } else {
      old.disk().crash();  // first, because it reads the buffers of the writes in flight
      first.power_off();
    }
    old.lab.run_program([](SimIo& io) {
      const auto opened = OldDirectory::open(io);
      ASSERT_TRUE(opened) << opened.error();
      EXPECT_EQ(opened->features.active, kFloor);
    });
    old.expect_raised();
    if (age != Age::kWithoutManifests) {
      EXPECT_TRUE(old.disk().size(OldDirectory::kSpare)) << "a start may need it";
    }
  }
}

TEST(Raise, S34_SurvivesACrashAtEachStep) {
  for (const Age age : {Age::kWithoutManifests, Age::kWithoutFeatures, Age::kWithSomeFeatures})
    crash_at_each_step(age, [](OldDirectory&) {});
}

TEST(Raise, S36_SurvivesACrashAtEachStepOnAFullDisk) {
  for (const Age age : {Age::kWithoutManifests, Age::kWithoutFeatures, Age::kWithSomeFeatures})
    crash_at_each_step(age, &OldDirectory::fill_disk);
}

TEST(Raise, S39_OnAFullDiskADamagedCopyIsOverwrittenFirst) {
  for (const std::string name : {"identity.a", "identity.b"}) {
    OldDirectory old;
    old.disk().flip("/data/" + name, 20);
    old.fill_disk();
    const auto before = old.files();
    old.lab.start(0, [](SimIo& io) { EXPECT_TRUE(OldDirectory::open(io)); });
    const auto is_unchanged = [&](const std::string& copy) {
      return old.files()[copy] == before.at(copy);
    };
    while (is_unchanged("identity.a") && is_unchanged("identity.b"))
      ASSERT_TRUE(old.lab.world.step());
    EXPECT_FALSE(is_unchanged(name));
    old.lab.run();
    old.expect_raised();
  }
}

/// Node N has the port 80 + N. All but node 1 are on machine 1.
class Consent : public testing::Test {
 protected:
  struct Answer {
    std::uint32_t node = 2;
    const char* cluster = "old";
    Features features = kFeatures, active = 0;
  };

  Consent() {
    config_.cluster_name = "old";
    config_.data_dir = "/data";
    config_.listen = "m0:81";
    config_.start_stopped = [this] { return lab_.world.now() >= kEnd; };
    config_.on_notice = [this](const Notice& notice) { notice_ = notice.text; };
    set_voters(3);
  }

  void set_voters(std::uint32_t count) {
    config_.peers = {{NodeId(1), config_.listen}};
    for (std::uint32_t node = 2; node <= count; ++node)
      config_.peers.push_back({NodeId(node), "m1:" + std::to_string(80 + node)});
  }

  /// A program answers each hello at the address of `node`, for the given time.
  void answer_as(std::uint32_t node, Answer answer, Time from = 0, Time to = kEnd) {
    lab_.start(1, [=, this](SimIo& io) {
      sleep_until(io, from);
      bootstrap::WaitingPort port(io, nullptr, [&](net::Connection& connection, const FrameView&) {
        flatbuffers::FlatBufferBuilder envelope;
        wire::HelloReplyBuilder reply(envelope);
        reply.add_node_id(answer.node);
        reply.add_cluster(cluster_id_of(answer.cluster).value());
        reply.add_features(answer.features);
        reply.add_active_features(answer.active);
        envelope.Finish(reply.Finish());
        connection.finish(net::make_frame(FrameKind::kHelloReply, envelope));
        return net::Connection::Taken::kYes;
      });
      int error = 0;
      port.add(io.listen(io.resolve("m1:" + std::to_string(80 + node)).value(), error).value());
      while (lab_.world.now() < to) port.serve(50 * kMs);
    });
  }

  /// Node 9 says hello to node 1, and must hear who that is.
  void dial(Features features, bool has_majority) {
    lab_.start(1, [=, this](SimIo& io) {
      sleep_until(io, kSecond);
      flatbuffers::FlatBufferBuilder envelope;
      wire::HelloBuilder hello(envelope);
      hello.add_role(wire::Role::Peer);
      hello.add_cluster(cluster_id_of("old").value());
      hello.add_node_id(9);
      hello.add_target_node_id(1);
      hello.add_features(features);
      hello.add_has_majority(has_majority);
      envelope.Finish(hello.Finish());
      const bootstrap::BlockingCall call(
          io, config_.listen, nullptr, net::make_frame(FrameKind::kHello, envelope),
          [this](const FrameView& frame) {
            const auto* reply = envelope_as<wire::HelloReply>(frame).value();
            EXPECT_NE(reply->code(), 0);
            EXPECT_EQ(reply->node_id(), 1u);
            heard_ = reply->features();
          });
      while (!call.done()) io.run_once();
    });
  }

  /// Starts node 1. If that fails, the directory must be as before.
  std::string start() {
    const auto before = old_.files();
    std::string why;
    lab_.run_program([&](SimIo& io) {
      const auto node = shard::NodeStart::open(io, config_, 1);
      if (!node) why = node.error();
      EXPECT_LT(lab_.world.now(), kEnd + 100 * kMs);
    });
    if (why.empty()) old_.expect_raised();
    EXPECT_EQ(old_.files() == before, !why.empty());
    return why;
  }
  bool waits() { return start() == storage::kStoppedInStart; }

  static constexpr Time kEnd = 10 * kSecond;
  OldDirectory old_;
  Lab& lab_ = old_.lab;
  Config config_;
  std::string notice_;
  Features heard_ = 0;

 private:
  void sleep_until(SimIo& io, Time time) {
    const Time left = time - std::min(time, lab_.world.now());
    (void)io::run_blocking(io, [&](io::Completion& c) { io.timer(c, io.now_ns() + left); });
  }
};

TEST_F(Consent, ASoleVoterAsksNobody) {
  set_voters(1);
  EXPECT_EQ(start(), "");
}

TEST_F(Consent, SilenceIsNoConsent) {
  EXPECT_TRUE(waits());
  EXPECT_TRUE(notice_.contains("node 3 does not answer")) << notice_;
  EXPECT_TRUE(notice_.contains("upgrade to 0.5.0 and run 'sluice upgrade', or stop all nodes"));
}

TEST_F(Consent, AMajorityIsEnough) {
  answer_as(2, {}, 3 * kSecond);
  EXPECT_EQ(start(), "");
}

TEST_F(Consent, HalfOfTheVotersAreNoMajority) {
  set_voters(4);
  answer_as(2, {});
  EXPECT_TRUE(waits());
}

TEST_F(Consent, AnOlderVersionDoesNotConsent) {
  answer_as(2, {.features = kFloor, .active = kFloor >> 1});
  answer_as(3, {.node = 3, .features = 0});
  EXPECT_TRUE(waits());
  EXPECT_TRUE(notice_.contains("node 2 runs an older version")) << notice_;
}

TEST_F(Consent, AnOlderVersionWithTheFloorActiveConsents) {
  answer_as(2, {.features = kFloor, .active = kFloor});
  EXPECT_EQ(start(), "");
}

TEST_F(Consent, OnlyTheVoterItselfConsents) {
  answer_as(2, {.cluster = "other"});
  answer_as(3, {.node = 4});
  EXPECT_TRUE(waits());
}

TEST_F(Consent, AVoterThatWentBackCountsNoMore) {
  set_voters(5);
  answer_as(2, {}, 0, 3 * kSecond);
  answer_as(3, {.node = 3}, 6 * kSecond);
  EXPECT_TRUE(waits());
}

TEST_F(Consent, ALearnerCountsNeitherItselfNorAnotherLearner) {
  catalogue::Catalogue members = catalogue::founded_by(config_.peers);
  members.members[0].state = members.members[1].state = catalogue::State::kLearner;
  config_.catalogue = catalogue::encode(members);
  answer_as(2, {});
  EXPECT_TRUE(waits());
}

TEST_F(Consent, ARaisedMemberWithAMajoritySpeaksForAll) {
  dial(kFeatures, /*has_majority=*/true);
  EXPECT_EQ(start(), "");
}

TEST_F(Consent, OtherMembersThatDialOnlyHearTheVersion) {
  dial(kFeatures, /*has_majority=*/false);
  dial(kFloor, /*has_majority=*/true);
  EXPECT_TRUE(waits());
  EXPECT_EQ(heard_, kFeatures);
}

TEST_F(Consent, TheOperatorCanGiveUpSilentVoters) {
  config_.raise_without_majority = true;
  EXPECT_EQ(start(), "");
}

TEST_F(Consent, TheOperatorCannotGiveUpVotersThatAnswer) {
  config_.raise_without_majority = true;
  answer_as(2, {.features = kFloor});
  EXPECT_TRUE(waits());
}

TEST_F(Consent, AcceptingALossOfDataIsNoConsent) {
  config_.accept_data_loss = true;
  EXPECT_TRUE(waits());
}

TEST_F(Consent, AStartWithoutMembersRaisesNothing) {
  config_.peers.clear();
  EXPECT_TRUE(start().contains("name them with --peer"));
}

TEST_F(Consent, ARecoveryThatIsRefusedForPlacedGroupsRaisesNothing) {
  catalogue::Catalogue members = catalogue::founded_by(config_.peers);
  members.has_placed = true;
  config_.catalogue = catalogue::encode(members);
  config_.peers.clear();
  config_.recover_alone = true;
  EXPECT_TRUE(start().contains("the cluster has placed groups"));
}

TEST_F(Consent, ASalvageThatIsRefusedRaisesNothing) {
  config_.recover_alone = config_.salvage = true;
  EXPECT_TRUE(start().contains("is not the only voter"));
}

}  // namespace
}  // namespace sluice::sim
