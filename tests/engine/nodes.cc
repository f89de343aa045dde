#include "tests/engine/nodes.h"

#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstring>
#include <filesystem>
#include <optional>
#include <thread>
#include <utility>

#include "engine/io/make_io.h"
#include "tests/engine/ports.h"

namespace sluice {
namespace {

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
  await_founding();
}

/// A first commit needs only a majority, and no feature.
void Nodes::await_founding() {
  struct Answer : client::Events {
    void on_append(std::uint64_t, const client::AppendOutcome&) override {}
    void on_status(std::uint64_t, const client::NodeStatus& status) override {
      is_founded = status.reachable && status.takes_part &&
                   status.active_features == status.features &&
                   std::ranges::all_of(status.peers, &client::PeerState::connected);
    }
    bool is_founded = false;
  } answer;
  int error = 0;
  auto io = io::make_io({}, error);
  SLUICE_CHECK(io.has_value());
  std::string what;
  client::Options options;
  options.nodes = addresses_;
  auto client = client::Client::make(std::move(options), **io, answer, what);
  SLUICE_CHECK(client.has_value());
  const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  for (std::size_t position = 0; position < size();) {
    SLUICE_CHECK(std::chrono::steady_clock::now() < end);
    (*client)->status_at(0, position, 60'000);
    for ((*client)->flush(); (*client)->pending() > 0; (*client)->flush()) (*io)->run_once();
    if (answer.is_founded) {
      ++position;
    } else {
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
  }
  (*client)->close();
  while (!(*client)->closed()) (*io)->run_once();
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
