// What the program around a node may do: fork, end things in any order, block in its own functions.
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <stdexcept>
#include <thread>

#include "engine/io/make_io.h"
#include "engine/node/notice_thread.h"
#include "tests/engine/nodes.h"
#include "wire/batch.h"

namespace sluice {
namespace {

struct NetworkClient : client::Events {
  explicit NetworkClient(Nodes& nodes) {
    int error = 0;
    io = *io::make_io({}, error);
    std::string what;
    const std::string address = "127.0.0.1:" + std::to_string(nodes.node(0)->port());
    client = *client::Client::make({.nodes = {address}, .cluster_name = {}}, *io, *this, what);
  }
  void on_append(std::uint64_t, const client::AppendOutcome&) override { ++outcomes; }
  int outcomes = 0;
  std::unique_ptr<io::Io> io;
  std::unique_ptr<client::Client> client;
};

TEST(HostOfANode, AChildProcessCanDestroyItsCopies) {
  Heard heard;
  auto nodes = std::make_unique<Nodes>(Nodes::Options{});
  await_leadership(*nodes->node(0));
  auto client = std::move(*nodes->node(0)->local_client({}, heard));
  ASSERT_EQ(client->append(1, {}, bytes_of("entry")), Errc::kOk);
  const pid_t child = ::fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    ::alarm(20);  // ends it if it hangs
    client.reset();
    nodes->stop(0);
    ::_exit(0);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFEXITED(status)) << "signal " << WTERMSIG(status);
  settle(*client);
  EXPECT_EQ(heard.status(1), client::Status::kOk) << "the node goes on in the parent";
}

TEST(HostOfANode, AClientMayOutliveItsNode) {
  Heard heard;
  auto nodes = std::make_unique<Nodes>(Nodes::Options{});
  await_leadership(*nodes->node(0));
  const auto client = std::move(*nodes->node(0)->local_client({}, heard));
  ASSERT_EQ(client->append(1, {}, bytes_of("entry")), Errc::kOk);
  nodes.reset();
  EXPECT_EQ(client->append(2, {}, bytes_of("entry")), Errc::kShuttingDown);
  EXPECT_EQ(client->append(3, {.group = GroupId(9)}, bytes_of("entry")), Errc::kUnknownGroup);
  client->close();
  EXPECT_EQ(heard.status(1), client::Status::kRefused);
}

TEST(HostOfANode, AnIoMayEndRightAfterItsClientWasDestroyedInAHandler) {
  struct Owner : client::Events {
    void on_append(std::uint64_t, const client::AppendOutcome&) override { client.reset(); }
    std::unique_ptr<client::Client> client;
  } owner;
  Nodes nodes({});
  int error = 0;
  auto io = *io::make_io({}, error);
  std::string what;
  const std::string address = "127.0.0.1:" + std::to_string(nodes.node(0)->port());
  owner.client = *client::Client::make({.nodes = {address}, .cluster_name = nodes.cluster_name()},
                                       *io, owner, what);
  owner.client->append(1, {}, bytes_of("entry"));
  owner.client->flush();
  while (owner.client) io->run_once();
  io.reset();  // it checks that no operation is left, and the address sanitizer that no memory is
}

TEST(HostOfANode, AnIoMayEndBeforeItsClient) {
  Nodes nodes({});
  NetworkClient network(nodes);
  network.client->append(1, {}, bytes_of("entry"));
  network.client->flush();
  while (network.outcomes == 0) network.io->run_once();
  network.client->append(2, {}, bytes_of("entry"));
  network.client->flush();
  network.io.reset();
  network.client.reset();
  EXPECT_EQ(network.outcomes, 1);
}

TEST(HostOfANode, AnEntryMayBeAsLargeAsOverTheNetwork) {
  Heard heard;
  Nodes nodes({});
  await_leadership(*nodes.node(0));
  const auto client = std::move(*nodes.node(0)->local_client({}, heard));
  const std::string large((1u << 20) - kBatchHeaderBytes - 4, 'x');
  EXPECT_EQ(client->append(0, {}, bytes_of(large + "x")), Errc::kTooLarge);
  ASSERT_EQ(client->append(0, {}, bytes_of("small")), Errc::kOk);
  for (std::uint64_t tag = 1; tag <= 16; ++tag) {
    ASSERT_EQ(client->append(tag, {}, bytes_of(large)), Errc::kOk);
  }
  EXPECT_EQ(client->append(17, {}, bytes_of(large)), Errc::kOverloaded) << "memory has a bound";
  const LocalEpochAppend where{.producer = ProducerId(7), .epoch = ProducerEpoch(1)};
  ASSERT_EQ(client->begin_epoch(17, {.producer = where.producer, .epoch = where.epoch}), Errc::kOk);
  settle(*client);
  ASSERT_EQ(client->append_atomic(18, where, bytes_of(large), 2), Errc::kOk);
  settle(*client);
  const auto log = nodes.read_all(0);
  EXPECT_EQ(heard.index(16), heard.index(0) + 16);
  EXPECT_TRUE(log.at(heard.index(16)) == large && log.at(heard.index(18)) == large);
}

TEST(HostOfANode, AnInvalidRequestHasAReason) {
  Heard heard;
  Nodes nodes({});
  const auto local = std::move(*nodes.node(0)->local_client({}, heard));
  EXPECT_EQ(local->why_invalid(), "");
  EXPECT_EQ(local->append(1, {.producer = ProducerId(5)}, {}), Errc::kInvalidRequest);
  EXPECT_TRUE(local->why_invalid().contains("needs a sequence"));
  EXPECT_EQ(local->append_in_epoch(1, {}, {}), Errc::kInvalidRequest);
  EXPECT_TRUE(local->why_invalid().contains("an epoch from 1"));
  EXPECT_EQ(local->append_atomic(1, {}, {}, 0), Errc::kInvalidRequest);
  EXPECT_TRUE(local->why_invalid().contains("records"));

  NetworkClient network(nodes);
  network.client->append(1, {.producer = ProducerId(5)}, {});
  EXPECT_TRUE(network.client->why_invalid().contains("needs a sequence"));
  network.client->append(2, {.epoch = ProducerEpoch(1)}, {});
  EXPECT_TRUE(network.client->why_invalid().contains("an epoch from 1"));
  network.client->append_atomic(3, {}, {}, 1);
  EXPECT_TRUE(network.client->why_invalid().contains("records"));
}

/// Starts a node. While it makes its first segment, the process can open no file for `rounds`
/// rounds of the start. Returns why the start failed.
std::string start_without_descriptors(int rounds) {
  std::string directory = "./engine-test-XXXXXX";
  EXPECT_NE(::mkdtemp(directory.data()), nullptr);
  rlimit usual{};
  EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &usual), 0);
  const rlimit none{0, usual.rlim_max};
  Config config;
  config.node_id = NodeId(1);
  config.cluster_name = "host";
  config.data_dir = directory;
  config.listen = "127.0.0.1:0";
  config.peers = {{NodeId(1), config.listen}};
  config.shards = 1;
  config.segment_bytes = 8u << 20;
  config.raise_open_files = false;
  // A new directory has no log to read, so only the rounds of the first chunk ask.
  config.start_stopped = [&] {
    return ::setrlimit(RLIMIT_NOFILE, rounds-- > 0 ? &none : &usual) != 0;
  };
  auto engine = Engine::start(config);
  EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &usual), 0);
  if (engine) engine->reset();
  std::filesystem::remove_all(directory);
  return engine ? "" : engine.error();
}

TEST(HostOfANode, S51_AStartWaitsForDescriptorsButNotForEver) {
  EXPECT_EQ(start_without_descriptors(3), "");
  const std::string why = start_without_descriptors(1'000'000);
  EXPECT_TRUE(why.starts_with("cannot open a first segment")) << why;
}

std::string text_of(int number) { return "notice " + std::to_string(number); }

TEST(NoticeThread, AReceiverThatBlocksStopsNobody) {
  std::atomic<bool> blocks{true}, called{false};
  std::vector<std::string> heard;
  {
    NoticeThread notices([&](const Notice& notice) {
      called = true;
      called.notify_all();
      blocks.wait(true);
      heard.push_back(notice.text);
    });
    // If the thread took its first notice out of a full queue, there would be two gaps to report.
    notices.add(text_of(0));
    called.wait(false);
    for (int i = 1; i < 3000; ++i) notices.add(text_of(i));
    notices.drain(std::chrono::milliseconds(1));
    blocks = false;
    blocks.notify_all();
  }
  ASSERT_GT(heard.size(), 1000u);
  EXPECT_EQ(heard[0], text_of(0));
  EXPECT_EQ(heard[500].find("notice "), 0u);
  const auto says_so = [](const std::string& text) {
    return text.find("notices are left out") != std::string::npos;
  };
  EXPECT_EQ(std::ranges::count_if(heard, says_so), 1) << "it keeps a bounded number";
}

TEST(NoticeThread, AReceiverThatThrowsHearsTheNextNoticeToo) {
  std::vector<std::string> heard;
  NoticeThread notices([&](const Notice& notice) {
    heard.push_back(notice.text);
    throw std::runtime_error("of the host");
  });
  notices.add(text_of(1));
  notices.add(text_of(2));
  notices.drain(std::chrono::seconds(20));
  EXPECT_EQ(heard, (std::vector<std::string>{text_of(1), text_of(2)}));
}

void cause_a_notice(Config& config) { config.io_backend = IoBackend::kEpoll; }

TEST(HostOfANode, ItsNoticesMayThrow) {
  std::atomic<int> notices{0};
  Nodes nodes({.on_notice =
                   [&](const Notice& notice) {
                     if (notice.event == "epoll") ++notices;  // a slow disk causes others
                     throw std::runtime_error("of the host");
                   },
               .adjust = cause_a_notice});
  await_leadership(*nodes.node(0));
  nodes.stop(0);
  EXPECT_EQ(notices, 1);
}

TEST(HostOfANode, ASlowNoticeMayCallAnEngineThatIsBeingDestroyed) {
  std::atomic<Engine*> ending{nullptr};
  std::uint32_t shards = 0;
  Nodes nodes({.on_notice =
                   [&](const Notice&) {
                     if (shards != 0) return;
                     ending.wait(nullptr);
                     // Engine::wait() waits a second for notices, and the destructor another one.
                     std::this_thread::sleep_for(std::chrono::milliseconds(2500));
                     ending.load()->request_stop();
                     shards = ending.load()->shards();
                   },
               .adjust = cause_a_notice});
  ending = nodes.node(0);
  ending.notify_all();
  nodes.stop(0);
  EXPECT_EQ(shards, 1u);
}

}  // namespace
}  // namespace sluice
