#include "tests/engine/nodes.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstring>
#include <filesystem>
#include <optional>
#include <random>
#include <utility>

#include "engine/io/make_io.h"

namespace sluice {
namespace {

bool can_bind(int socket, const auto& address, std::size_t size_bytes) {
  return ::bind(socket, reinterpret_cast<const sockaddr*>(&address),
                static_cast<socklen_t>(size_bytes)) == 0;
}

/// A port below those that the kernel gives to outgoing connections. No other test takes it while
/// the socket in `claims` is open, also not while its node is down (tests/process/harness/env.py).
std::uint16_t claim_port(std::vector<int>& claims) {
  std::random_device random;
  std::uniform_int_distribution<std::uint16_t> below_ephemeral(10'240, 32'000);
  for (;;) {
    const std::uint16_t port = below_ephemeral(random);
    const std::string name = "sluice-test-port-" + std::to_string(port);
    sockaddr_un abstract{.sun_family = AF_UNIX, .sun_path = {}};
    name.copy(abstract.sun_path + 1, name.size());
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    const int claim = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int probe = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    SLUICE_CHECK(claim >= 0 && probe >= 0);
    const bool is_free =
        can_bind(claim, abstract, offsetof(sockaddr_un, sun_path) + 1 + name.size()) &&
        can_bind(probe, address, sizeof address);
    ::close(probe);
    if (is_free) {
      claims.push_back(claim);
      return port;
    }
    ::close(claim);
  }
}

/// Reads with a network client of its own.
struct Reader : client::Events {
  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    code = outcome.code;
    count = outcome.entries.size();
    answered = true;
    for (const client::Entry& entry : outcome.entries) {
      last = entry.next().prev();
      if (entry.internal) continue;
      entries[entry.index.value()].assign(reinterpret_cast<const char*>(entry.data.data()),
                                          entry.data.size());
    }
  }
  bool answered = false;
  Errc code = Errc::kOk;
  std::size_t count = 0;
  Index last;
  std::map<std::uint64_t, std::string> entries;
};

}  // namespace

Nodes::Nodes(const Options& options) {
  // Below the working directory, which is on the disk that is built on: /tmp may be in memory.
  directory_ = options.directory;
  if (directory_.empty()) {
    std::string pattern = "./engine-test-XXXXXX";
    SLUICE_CHECK(::mkdtemp(pattern.data()) != nullptr);
    directory_ = pattern;
  }
  std::filesystem::create_directories(directory_);
  Config config;
  config.cluster_name = cluster_name_;
  config.groups = options.groups;
  config.shards = options.shards;
  config.segment_bytes = 8u << 20;
  config.tail_bytes = 16u << 20;
  config.batch_bytes_max = options.batch_bytes_max;
  config.uncommitted_bytes_max = options.uncommitted_bytes_max;
  config.pin = false;
  config.raise_open_files = options.raise_open_files;
  config.trusted_again = options.trusted_again;
  config.tick_ms = 5;
  config.election_timeout_ms = options.election_timeout_ms;
  config.heartbeat_ms = 20;
  for (std::uint32_t i = 0; i < options.nodes; ++i) {
    addresses_.push_back("127.0.0.1:" + std::to_string(claim_port(claims_)));
    config.peers.push_back(
        {NodeId(static_cast<std::uint32_t>(addresses_.size())), addresses_.back()});
  }
  for (std::uint32_t i = 0; i < options.nodes; ++i) {
    config.node_id = NodeId(i + 1);
    config.data_dir = directory_ + "/node-" + std::to_string(i + 1);
    config.listen = addresses_[i];
    config.on_notice = options.on_notice;
    // A test that hangs has nothing else to show.
    if (!config.on_notice && options.nodes > 1) {
      config.on_notice = [i](const Notice& notice) {
        std::fprintf(stderr, "node %u: %s\n", i + 1, notice.line().c_str());
      };
    }
    configs_.push_back(config);
    if (options.adjust) options.adjust(configs_.back());
    engines_.emplace_back();
    start(i);
  }
}

void Nodes::start(std::size_t position) {
  auto engine = Engine::start(configs_[position]);
  if (!engine) std::fprintf(stderr, "%s\n", engine.error().c_str());
  SLUICE_CHECK(engine.has_value());
  engines_[position] = std::move(*engine);
}

Nodes::~Nodes() {
  engines_.clear();
  for (const int claim : claims_) ::close(claim);
  std::filesystem::remove_all(directory_);
}

void Nodes::stop(std::size_t position) {
  engines_[position]->request_stop();
  EXPECT_EQ(engines_[position]->wait(), "");
  engines_[position].reset();
}

std::map<std::uint64_t, std::string> Nodes::read_all(std::uint32_t group) {
  int error = 0;
  auto io = io::make_io({}, error);
  SLUICE_CHECK(io.has_value());
  Reader reader;
  std::string what;
  client::Options options;
  options.nodes = addresses_;
  auto client = client::Client::make(std::move(options), **io, reader, what);
  SLUICE_CHECK(client.has_value());
  do {
    reader.answered = false;
    (*client)->read(0, {.group = GroupId(group), .from = reader.last.next(), .timeout_ms = 60'000});
    while (!reader.answered) {
      (*client)->flush();
      (*io)->run_once();
    }
    EXPECT_EQ(reader.code, Errc::kOk);
  } while (reader.code == Errc::kOk && reader.count > 0);
  (*client)->close();
  while (!(*client)->closed()) (*io)->run_once();
  return std::move(reader.entries);
}

void Nodes::create_groups(std::uint32_t count) {
  struct Answer : client::Events {
    void on_append(std::uint64_t, const client::AppendOutcome&) override {}
    void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
      code = outcome.code;
    }
    std::optional<Errc> code;
  } answer;
  int error = 0;
  auto io = io::make_io({}, error);
  SLUICE_CHECK(io.has_value());
  std::string what;
  client::Options options;
  options.nodes = addresses_;
  options.cluster_name = cluster_name_;
  auto client = client::Client::make(std::move(options), **io, answer, what);
  SLUICE_CHECK(client.has_value());
  (*client)->members(0, {.change = client::MembersOptions::Change::kAddGroups,
                         .token = 1,
                         .groups = count,
                         .timeout_ms = 60'000});
  while (!answer.code) {
    (*client)->flush();
    (*io)->run_once();
  }
  EXPECT_EQ(*answer.code, Errc::kOk);
  (*client)->close();
  while (!(*client)->closed()) (*io)->run_once();
}

void settle(LocalClient& client) {
  client.flush();
  while (client.pending() > 0) {
    if (client.poll() == 0) client.wait(1000);
  }
}

void await_leadership(Engine& engine, std::uint32_t groups) {
  for (std::uint32_t group = 0; group < groups; ++group) {
    Heard heard;
    auto client = engine.local_client({}, heard);
    SLUICE_CHECK(client.has_value());
    for (std::uint64_t tag = 0;; ++tag) {
      SLUICE_CHECK((*client)->append(tag, {.group = GroupId(group)}, {}) == Errc::kOk);
      settle(**client);
      if (heard.status(tag) == client::Status::kOk) break;
      (*client)->wait(5);
    }
  }
}

std::size_t leader_of(Nodes& nodes, std::uint32_t group) {
  for (;;) {
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (nodes.node(i) == nullptr) continue;
      Heard heard;
      auto client = nodes.node(i)->local_client({}, heard);
      SLUICE_CHECK(client.has_value());
      SLUICE_CHECK((*client)->append(0, {.group = GroupId(group)}, {}) == Errc::kOk);
      settle(**client);
      if (heard.status(0) == client::Status::kOk) return i;
      (*client)->wait(5);
    }
  }
}

}  // namespace sluice
