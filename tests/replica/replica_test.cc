// Replicas with real threads, files and sockets. The simulator has the faults (simulated.cc).
#include "engine/replica/replica.h"

#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <latch>
#include <set>
#include <thread>

#include "engine/net/frames.h"
#include "tests/replica/helpers.h"
#include "wire/checksum.h"
#include "wire/pieces.h"
#include "wire/version_3.h"

namespace sluice {
namespace {

using Phase = ReplicaStatus::Phase;
constexpr GroupId kGroup{1};
constexpr ReplicaOptions kPatient{.keep_bytes = 0, .timeout_ms = kPatienceMs};

struct Counter : StateMachine {
  explicit Counter(std::function<void(std::string_view)> hook = [](auto) {})
      : on(std::move(hook)) {}
  void apply(std::span<const Entry> batch, Replies& replies) override {
    for (const Entry& entry : batch) {
      on(entry.text());
      replies.set(entry, std::to_string(++count));
    }
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([this, copy = count](SnapshotWriter& out) {
      out.put(std::to_string(copy));
      on("write()");
    });
  }
  void restore(SnapshotReader& in) override { restored = count = std::stoi(in.get().value()); }
  void on_role(Role role, Term) override { leads = role == Role::kLeader; }

  std::function<void(std::string_view)> on;
  int count = 0, restored = 0;
  bool leads = false;
};

int count_of(const Counter& counter) { return counter.count; }

struct ReplicaTest : ::testing::Test {
  template <class... Hook>
  auto start(const ReplicaOptions& options = kPatient, Hook... hook) {
    return engine().replicate<Counter>(kGroup, options, hook...).value();
  }
  Engine& engine() { return *nodes.node(0); }
  Nodes nodes{{.groups = 2, .shards = 2}};
};

TEST(Replicas, CommandsOfAllNodesAreAppliedOnceAndInOrderWhileTheLeaderStops) {
  Nodes nodes({.nodes = 3, .groups = 2});
  std::vector<std::unique_ptr<Replica<Counter>>> replicas;
  for (std::size_t i = 0; i < 3; ++i) {
    replicas.push_back(nodes.node(i)->replicate<Counter>(kGroup, kPatient).value());
  }
  std::size_t leader = 0;
  wait_until([&] {
    leader = (leader + 1) % 3;
    return replicas[leader]->read([](const Counter& c) { return c.leads; }).get().value();
  });
  constexpr int kEach = 2000;
  std::vector<Future<Result<Reply>>> futures[2];
  for (int i = 0; i < kEach; ++i) {
    for (std::size_t j : {0u, 1u})
      futures[j].push_back(replicas[(leader + 1 + j) % 3]->propose("x"));
    if (i != kEach / 2) continue;
    ASSERT_TRUE(futures[0][0].wait_for(kPatienceMs));
    nodes.node(leader)->request_stop();
  }
  std::set<int> counts;
  for (auto& of_one : futures) {
    int last = 0;
    for (auto& future : of_one) {
      const int count = std::stoi(future.get().value().data);
      ASSERT_GT(count, std::exchange(last, count));
      counts.insert(count);
    }
  }
  EXPECT_EQ(std::ssize(counts), 2 * kEach);
  EXPECT_EQ(replicas[(leader + 1) % 3]->read(count_of).get(), 2 * kEach);
  wait_until([&] { return replicas[leader]->status().phase == Phase::kStopped; });
  EXPECT_EQ(replicas[leader]->propose("x").get().error(), Errc::kShuttingDown);
}

TEST(Replicas, WithoutAMajorityRequestsEnd) {
  Nodes nodes({.nodes = 2});
  nodes.stop(1);
  const auto replica = nodes.node(0)->replicate<Counter>(GroupId(0), {.timeout_ms = 50}).value();
  EXPECT_TRUE(is_refused(replica->propose("x").get().error()));
  EXPECT_EQ(replica->read(count_of).get().error(), Errc::kTimeout);
  EXPECT_EQ(replica->snapshot().get().error(), Errc::kTimeout);
}

TEST(Replicas, AStateIsReplacedByANewSnapshotOfTheNamedNode) {
  Nodes nodes({.nodes = 3, .groups = 2});
  std::vector<std::unique_ptr<Replica<Counter>>> replicas;
  for (std::size_t i = 0; i < 3; ++i) {
    auto machine = std::make_unique<Counter>();
    machine->count = 100 * static_cast<int>(i);  // so each node has another state
    replicas.push_back(std::make_unique<Replica<Counter>>(
        AnyReplica::start(*nodes.node(i), kGroup, kPatient, std::move(machine)).value()));
  }
  ASSERT_TRUE(replicas[0]->propose("x").get());
  ASSERT_TRUE(replicas[0]->snapshot().get());
  for (const std::size_t source : {2u, 1u}) {
    ReplicaOptions options = kPatient;
    options.replace_from = nodes.node(source)->node();
    replicas[0].reset();
    options.replace_index = replicas[source]->propose("x").get().value().index.next();
    replicas[0] = nodes.node(0)->replicate<Counter>(kGroup, options).value();
    EXPECT_EQ(replicas[0]->read(count_of).get(), replicas[source]->read(count_of).get());
  }
}

TEST_F(ReplicaTest, OperatorsAndRetentionGetTheSnapshotThatTheyNeed) {
  const auto replica = start({.keep_bytes = ReplicaOptions::kKeepAll, .timeout_ms = kPatienceMs});
  ASSERT_TRUE(replica->snapshot().get());
  const Index first = replica->propose("x").get().value().index;
  wait_until([&] { return trim(engine(), kGroup, first.next()) == Errc::kOk; });
  const Index second = replica->propose(std::string(5000, 'x')).get().value().index;
  Outsider outsider(engine());
  outsider.client->set_retention(0, {.group = kGroup, .retention = {.bytes = 1}});
  outsider.settle();
  wait_until([&] { return replica->status().first_index > second; });
}

TEST_F(ReplicaTest, TheReservedRoomGrowsWithTheLog) {
  const auto replica = start();
  ASSERT_TRUE(replica->snapshot().get());
  append(engine(), kGroup, 60, 50'000);
  const auto spare =
      nodes.directory() + "/node-1/snapshots/00000001-0000000000000000.snapshot.spare";
  wait_until([&] {
    return std::filesystem::exists(spare) && std::filesystem::file_size(spare) > 3'000'000;
  });
}

TEST_F(ReplicaTest, ALargeStateGetsMoreLogAndRoomBetweenItsSnapshots) {
  struct Large : Counter {
    std::unique_ptr<Snapshot> freeze() override {
      return Snapshot::of([copy = ballast](SnapshotWriter& out) { out.put(copy); });
    }
    void restore(SnapshotReader& in) override { restored = in.get() == ballast; }
    std::string ballast = std::string(300'000, 'a') + std::string(300'000, 'b');
  };
  ReplicaOptions options = kPatient;
  options.snapshot_every = 4096;
  options.snapshot_every_max = 1u << 30;
  auto replica = engine().replicate<Large>(kGroup, options).value();
  ASSERT_TRUE(replica->snapshot().get());
  const Index early = append(engine(), kGroup, 30, 50'000);
  const auto spare =
      nodes.directory() + "/node-1/snapshots/00000001-0000000000000000.snapshot.spare";
  wait_until([&] {
    std::error_code error;
    return std::filesystem::file_size(spare, error) > 2'100'000 && !error;
  });
  EXPECT_LT(replica->status().snapshot_index, early);
  append(engine(), kGroup, 30, 50'000, /*first=*/31);
  wait_until([&] { return replica->status().first_index > early; });
  replica.reset();
  replica = engine().replicate<Large>(kGroup, options).value();
  EXPECT_EQ(replica->read([](const Large& large) { return large.restored; }).get(), 1);
}

TEST_F(ReplicaTest, ANewReplicaBeginsWithTheSnapshot) {
  auto replica = start();
  const Index index = replica->propose("x").get().value().index;
  EXPECT_GT(replica->snapshot().get().value(), index);
  wait_until([&] { return replica->status().first_index > index; });
  ASSERT_TRUE(replica->propose("").get());
  replica.reset();
  replica = start();
  EXPECT_EQ(replica->read([](auto& c) { return std::pair(c.restored, c.count); }).get(),
            std::pair(1, 2));
}

TEST_F(ReplicaTest, NoTrimPassesTheSnapshotAlsoWithoutAReplica) {
  auto replica = start({.keep_bytes = ReplicaOptions::kKeepAll, .timeout_ms = kPatienceMs});
  ASSERT_TRUE(replica->propose("x").get());
  const Index snapshot = replica->snapshot().get().value();
  const Index later = replica->propose("x").get().value().index;
  replica.reset();
  Outsider outsider(engine());
  outsider.client->trim(0, kGroup, later.next(), kPatienceMs);
  outsider.settle();
  EXPECT_EQ(outsider.code, Errc::kInvalidRequest);
  EXPECT_TRUE(outsider.client->why_invalid().contains("snapshot"));
  EXPECT_EQ(trim(engine(), kGroup, snapshot.next()), Errc::kOk);
  EXPECT_EQ(start()->read(count_of).get(), 2);
}

TEST_F(ReplicaTest, ATrimmedPartIsNotSkipped) {
  ASSERT_EQ(trim(engine(), kGroup, append(engine(), kGroup, 3, 10).next()), Errc::kOk);
  const auto replica = start();
  EXPECT_EQ(replica->read(count_of).get().error(), Errc::kShuttingDown);
  wait_until([&] { return replica->status().problem.contains("trimmed"); });
}

TEST_F(ReplicaTest, ABlockedMachineFillsItsQueueAndStopsNoAppend) {
  std::latch blocked(1), released(1);
  const auto replica = start({.inflight_max = 4096, .timeout_ms = kPatienceMs}, [&](auto command) {
    if (command != "block") return;
    blocked.count_down();
    released.wait();
    EXPECT_EQ(command, "block");
  });
  auto first = replica->propose("block");
  blocked.wait();
  EXPECT_EQ(replica->propose(std::string(4000, 'x')).get().error(), Errc::kOverloaded);
  EXPECT_EQ(replica->propose(std::string(1u << 20, 'x')).get().error(), Errc::kTooLarge);
  append(engine(), kGroup, 800, 50'000);  // more than the node keeps in memory
  released.count_down();
  EXPECT_EQ(first.get().value().data, "1");
  EXPECT_EQ(replica->propose(std::string((1u << 20) - 100, 'x')).get().value().data, "802");
}

/// The second outcome of a command would end the process.
std::vector<Future<Result<Reply>>> propose_many(AnyReplica& replica,
                                                const std::vector<std::string_view>& commands,
                                                bool throws = false) {
  const std::vector<Promise<Result<Reply>>> promises(commands.size());
  std::vector<Future<Result<Reply>>> futures;
  for (const auto& promise : promises) futures.push_back(promise.future());
  replica.propose_many(commands, [=](const std::vector<AnyReplica::Outcome>& outcomes) {
    EXPECT_FALSE(outcomes.empty());
    for (const auto& [position, reply] : outcomes) promises.at(position).set(reply);
    if (throws) throw std::runtime_error("on purpose");
  });
  return futures;
}

TEST_F(ReplicaTest, EachOfManyCommandsHasItsOwnOutcome) {
  const auto replica = start();
  propose_many(*replica, {});
  const std::string large(1u << 20, 'x');
  auto futures = propose_many(*replica, {"a", large, "b", large});
  EXPECT_TRUE(futures[1].ready() && futures[3].ready());
  auto single = replica->propose("c");
  EXPECT_EQ(propose_many(*replica, {"d"})[0].get().value().data, "4");
  EXPECT_EQ(single.get().value().data, "3");
  EXPECT_EQ(futures[0].get().value().data, "1");
  EXPECT_EQ(futures[1].get().error(), Errc::kTooLarge);
  EXPECT_EQ(futures[2].get().value().data, "2");
  EXPECT_EQ(futures[3].get().error(), Errc::kTooLarge);
}

TEST_F(ReplicaTest, AReceiverThatThrowsLeavesNoCommandWaiting) {
  std::latch proposed(1);
  const auto replica = start(kPatient, [&](auto) { proposed.wait(); });
  auto first = propose_many(*replica, {"a"}, /*throws=*/true);
  auto second = propose_many(*replica, {"b", "c"}, /*throws=*/true);
  auto third = propose_many(*replica, {"d"});
  proposed.count_down();
  EXPECT_EQ(first[0].get().value().data, "1");
  EXPECT_FALSE(second[0].get() || second[1].get() || third[0].get());
  EXPECT_EQ(replica->status().problem, "on purpose");
}

TEST_F(ReplicaTest, ExceptionsEndOnlyWhatThrew) {
  std::atomic<bool> writes = false;
  const auto replica = start(kPatient, [&](auto what) {
    if (what == "throw" || (what == "write()" && !writes)) throw std::runtime_error("on purpose");
  });
  EXPECT_EQ(replica->read([](auto&) { throw 1; }).get().error(), Errc::kInvalidRequest);
  EXPECT_EQ(replica->snapshot().get().error(), Errc::kIo);
  writes = true;
  wait_until([&] { return replica->status().snapshot_index != Index{}; });
  EXPECT_TRUE(is_unknown(replica->propose("throw").get().error()));
  EXPECT_EQ(replica->status().problem, "on purpose");
  append(engine(), kGroup, 1, 10);
}

TEST_F(ReplicaTest, ItKeepsItsNodeAlive) {
  const auto replica = start();
  nodes.release(0).reset();
  EXPECT_EQ(replica->propose("x").get().value().data, "1");
}

TEST_F(ReplicaTest, ItCanEndOnItsOwnThread) {
  std::latch asked(1);
  auto replica = start();
  auto ended = replica->read([&](auto&) { asked.wait(), replica.reset(); });
  asked.count_down();
  EXPECT_TRUE(ended.get());
  wait_until([&] { return engine().replicate<Counter>(kGroup).has_value(); });
}

TEST_F(ReplicaTest, AChildProcessLeavesItAlone) {
  auto replica = start();
  ASSERT_TRUE(replica->propose("x").get());
  const pid_t child = ::fork();
  if (child == 0) {
    replica.reset();
    nodes.release(0).reset();
    ::_exit(0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(replica->propose("x").get());
}

TEST_F(ReplicaTest, ADeletedGroupStopsItAndLeavesNoFile) {
  const auto replica = start();
  ASSERT_TRUE(replica->snapshot().get());
  ASSERT_EQ(trim(engine(), kGroup, std::nullopt), Errc::kOk);
  wait_until([&] { return replica->status().problem.contains("deleted"); });
  wait_until([&] { return std::filesystem::is_empty(nodes.directory() + "/node-1/snapshots"); });
  wait_until([&] {
    const auto again = engine().replicate<Counter>(kGroup);
    return again && (*again)->read(count_of).get().error() == Errc::kShuttingDown;
  });
}

TEST_F(ReplicaTest, WithoutDescriptorsAStartFails) {
#ifdef SLUICE_CHECKS_VIRTUAL_CALLS
  GTEST_SKIP() << "the sanitizer opens a pipe to check a virtual call, and fails it without one";
#endif
  await_leadership(engine(), 2);
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit few = before;
  for (few.rlim_cur = 3; few.rlim_cur < 1000; ++few.rlim_cur) {
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &few), 0);
    const auto replica = engine().replicate<Counter>(kGroup);
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
    if (replica) break;
  }
  EXPECT_GT(few.rlim_cur, 3u);
  EXPECT_LT(few.rlim_cur, 1000u);
}

TEST_F(ReplicaTest, AClientFetchesTheSnapshotByTheRulesOfTheWire) {
  const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  const sockaddr_in address{AF_INET, htons(engine().port()), {htonl(INADDR_LOOPBACK)}, {}};
  ASSERT_EQ(::connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  std::vector<std::byte> bytes(4096);
  flatbuffers::FlatBufferBuilder envelope;
  FrameView frame;
  const auto ask = [&](FrameKind kind, auto table) {
    envelope.Finish(table);
    const auto request = net::make_frame(kind, envelope);
    envelope.Clear();
    ASSERT_GT(::send(socket, request.data(), request.size(), 0), 0);
    do {  // a node repeats its HelloReply when it has news
      ASSERT_GT(::recv(socket, bytes.data(), kFrameHeaderBytes, MSG_PEEK | MSG_WAITALL), 0);
      ASSERT_GT(::recv(socket, bytes.data(), frame_size(bytes, bytes.size()).value(), MSG_WAITALL),
                0);
      frame = parse_frame(bytes, bytes.size()).value();
    } while (frame.kind == FrameKind::kHelloReply && kind != FrameKind::kHello);
  };
  const auto fetch = [&](std::uint32_t group, std::uint64_t sum, std::uint64_t offset) {
    ask(kClientFetch,
        wire::CreateClientFetch(envelope, 1, wire::Content::Snapshot, group, 0, sum, offset));
    return envelope_as<wire::ClientFetchReply>(frame).value();
  };
  await_leadership(engine(), 2);
  ask(FrameKind::kHello, wire::CreateHello(envelope, wire::Role::Client));
  EXPECT_EQ(Errc{fetch(0, 0, 0)->code()}, Errc::kInvalidRequest);

  const Index index =
      engine().replicate<Counter>(GroupId(0), kPatient).value()->snapshot().get().value();
  EXPECT_EQ(Errc{fetch(99, 0, 0)->code()}, Errc::kUnknownGroup);
  EXPECT_EQ(Errc{fetch(0, 5, 0)->code()}, kMissing);
  EXPECT_EQ(Errc{fetch(0, 0, ~std::uint64_t{0})->code()}, Errc::kInvalidRequest);
  const wire::ClientFetchReply* const reply = fetch(0, 0, 0);
  EXPECT_EQ(reply->index(), index.value());
  ASSERT_EQ(reply->piece_bytes(), 9u);
  EXPECT_EQ(frame.batches[8], std::byte{'1'});
  const std::uint64_t sum = checksum(frame.batches.first(9));
  EXPECT_EQ(reply->checksum(), content_checksum(std::span(&sum, 1)));
  ::close(socket);
}

TEST_F(ReplicaTest, AWrongStartSaysWhy) {
  const auto problem = [&](GroupId group, const ReplicaOptions& options) {
    return engine().replicate<Counter>(group, options).error();
  };
  EXPECT_TRUE(problem(GroupId(2), {}).contains("no group 2"));
  EXPECT_TRUE(problem(kGroup, {.snapshot_every = 0}).contains("snapshot_every"));
  EXPECT_TRUE(problem(kGroup, {.replace_from = engine().node()}).contains("another node"));
  EXPECT_TRUE(problem(kGroup, {.replace_from = NodeId(7)}).contains("needs replace_index"));
  const auto replica = start();
  EXPECT_TRUE(problem(kGroup, {}).contains("already"));
  engine().request_stop();
  ASSERT_EQ(engine().wait(), "");
  EXPECT_TRUE(problem(GroupId(0), {}).contains("stopped"));
}

}  // namespace
}  // namespace sluice
