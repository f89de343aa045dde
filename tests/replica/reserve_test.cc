// A replica whose log has filled its disk.
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include <array>
#include <filesystem>

#include "engine/replica/replica.h"
#include "tests/replica/helpers.h"

namespace sluice {
namespace {

struct Forgetful : StateMachine {
  void apply(std::span<const Entry>, Replies&) override {}
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([](SnapshotWriter&) {});
  }
  void restore(SnapshotReader&) override {}
};

void propose_on_full_disk(const std::string& directory) {
  Nodes nodes({.groups = 2,
               .batch_bytes_max = 64u << 10,
               .directory = directory,
               .adjust = [](Config& config) { config.segment_bytes = 1u << 20; }});
  const ReplicaOptions options{
      .keep_bytes = ReplicaOptions::kKeepAll,
      .timeout_ms = 2'000,
      .may_use_reserve = [](std::string_view command) { return command == "delete"; }};
  const auto replica = nodes.node(0)->replicate<Forgetful>(GroupId(1), options).value();
  const std::string put(60'000, 'p');
  wait_until([&] {
    auto reply = replica->propose(put);
    const bool is_at_once = reply.ready();
    const Result<Reply> result = reply.get();
    return is_at_once && !result && result.error() == Errc::kNoSpace;
  });
  // Each takes a block, so together they need several times the space that is left.
  for (int i = 0; i < 800; ++i)
    wait_until([&] { return replica->propose("delete").get().has_value(); });
}

void append_urgent_batches(const std::string& directory) {
  Nodes nodes({.batch_bytes_max = 64u << 10, .directory = directory, .adjust = [](Config& config) {
                 config.segment_bytes = 1u << 20;
               }});
  Heard heard;
  const auto client = nodes.node(0)->local_client({}, heard).value();
  const auto append_of = [&](std::size_t size_bytes, bool may_use_reserve) {
    const std::uint64_t tag = heard.outcomes.size();
    EXPECT_EQ(client->append_atomic(tag, {.may_use_reserve = may_use_reserve},
                                    bytes_of(payload_of(0, size_bytes)), 1),
              Errc::kOk);
    settle(*client);
    return heard.code(tag);
  };
  wait_until([&] { return append_of(60'000, true) == Errc::kNoSpace; });
  wait_until([&] {
    return append_of(256, false) == Errc::kNoSpace && append_of(256, true) == Errc::kOk &&
           append_of(257, true) == Errc::kNoSpace;
  });
}

/// Three of five nodes are in `directory`. At least one of the other two follows.
void propose_beside_full_disks(const std::string& directory) {
  Nodes nodes({.nodes = 5,
               .groups = 2,
               .election_timeout_ms = 1'000,
               .batch_bytes_max = 64u << 10,
               .adjust = [&](Config& config) {
                 config.segment_bytes = 1u << 20;
                 if (config.node_id > NodeId(2))
                   config.data_dir = directory + "/" + std::to_string(config.node_id.value());
               }});
  const ReplicaOptions options{
      .keep_bytes = ReplicaOptions::kKeepAll,
      .timeout_ms = 500,
      .may_use_reserve = [](std::string_view command) { return command == "delete"; }};
  const auto replicate = [&](std::size_t node) {
    return nodes.node(node)->replicate<Forgetful>(GroupId(1), options).value();
  };
  const std::array replicas{replicate(0), replicate(1), replicate(2), replicate(3), replicate(4)};
  const std::string put(60'000, 'p');
  const auto is_refused_at_once = [&](std::size_t node) {
    auto reply = replicas[node]->propose(put);
    const bool is_at_once = reply.ready();
    const Result<Reply> result = reply.get();
    return is_at_once && !result && result.error() == Errc::kNoSpace;
  };
  wait_until([&] { return is_refused_at_once(0) && is_refused_at_once(1); });
}

/// Each command stays in the state.
struct Hoarder : Forgetful {
  void apply(std::span<const Entry> entries, Replies&) override {
    for (const Entry& entry : entries) size_bytes += entry.data.size();
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of(
        [size = size_bytes](SnapshotWriter& to) { to.put(std::string(size, '.')); });
  }
  std::size_t size_bytes = 0;
};

void outgrow_the_disk(const std::string& directory) {
  Nodes nodes({.groups = 2,
               .batch_bytes_max = 64u << 10,
               .directory = directory,
               .adjust = [](Config& config) { config.segment_bytes = 1u << 20; }});
  const ReplicaOptions options{
      .timeout_ms = 2'000,
      .may_use_reserve = [](std::string_view command) { return command == "delete"; }};
  const auto replica = nodes.node(0)->replicate<Hoarder>(GroupId(1), options).value();
  const std::string put(60'000, 'p');
  std::size_t stored_bytes = 0;
  wait_until([&] {
    const Result<Reply> result = replica->propose(put).get();
    stored_bytes += result ? put.size() : 0;
    return !result && result.error() == Errc::kNoSpace && stored_bytes > 6u << 20;
  });
  EXPECT_TRUE(replica->propose("delete").get().has_value());
  wait_until([&] { return replica->snapshot().get().has_value(); });
  // The snapshot may have borrowed the space of the entries that it replaces. Then the reserve
  // lacks a segment until the cleaner has recycled theirs.
  wait_until(
      [&] { return nodes.node(0)->figures(kPatienceMs).value().of(Figure::kDiskFull) == 0; });
}

void with_small_disk(const char* size, void (&test)(const std::string&)) {
  const std::string directory =
      std::filesystem::absolute("small-disk-" + std::to_string(::getpid()));
  std::filesystem::create_directory(directory);
  const bool is_mounted = ::unshare(CLONE_NEWNS) == 0 &&
                          ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
                          ::mount("tmpfs", directory.c_str(), "tmpfs", 0, size) == 0;
  if (is_mounted) {
    std::filesystem::create_directory(directory + "/nodes");
    test(directory + "/nodes");
    ::umount2(directory.c_str(), MNT_DETACH);
  }
  std::filesystem::remove(directory);
  if (!is_mounted) GTEST_SKIP() << "no small filesystem can be mounted here";
}

TEST(Reserve, TheCommandsThatAReplicaNamesGoOnAndTheOthersAreRefusedAtOnce) {
  with_small_disk("size=10m", propose_on_full_disk);
}

TEST(Reserve, AStateThatOutgrowsItsDiskIsStoppedWhileItsSnapshotFits) {
  with_small_disk("size=24m", outgrow_the_disk);
}

TEST(Reserve, ASmallAtomicBatchMayAskForIt) { with_small_disk("size=10m", append_urgent_batches); }

TEST(Reserve, AFollowerWithRoomRefusesAtOnceIfAMajorityIsFull) {
  with_small_disk("size=24m", propose_beside_full_disks);
}

}  // namespace
}  // namespace sluice
