// A node with a replica and its own load, for test_ledger.py. It takes the options of
// `sluice serve` that the harness gives, and these:
//
//   --ballast-bytes N  so large is the state. The bytes are computed, so they take no memory
//   --stores 1         the state is on disk
//   --die-at-step N    SIGKILL at the N-th step of a snapshot's files; needs epoll
//   --snapshot-every N
//   --snapshot-after N  it asks for a snapshot after so many commands of its own
//
// DATA_DIR.journal gets a line for each reply, and for every 64th state.
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "engine/client/client.h"
#include "engine/io/make_io.h"
#include "engine/replica/replica.h"
#include "wire/checksum.h"

namespace {

using namespace sluice;

std::atomic<long> steps_left = 0;
std::atomic<bool> snapshot_began = false;
int journal = -1;

void step(const char* call, const std::string& path) {
  if (path.ends_with(".spare")) snapshot_began = true;
  if (!snapshot_began || !path.contains("/snapshots") || --steps_left != 0) return;
  ::dprintf(journal, "dies %s\n", call);
  std::raise(SIGKILL);
}
void step(const char* call, int file) {
  if (steps_left > 0)
    step(call, std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(file)));
}

class Ledger : public StateMachine {
 public:
  Ledger(std::uint64_t ballast_bytes, int store) : blocks_(ballast_bytes / kBlock), store_(store) {}

  Position open() override {
    if (store_ >= 0) SLUICE_CHECK(::pread(store_, &state_, sizeof state_, 0) >= 0);
    return state_.position;
  }
  /// A command is the number of its node, and a number that rises with each of its commands.
  void apply(std::span<const Entry> batch, Replies& replies) override {
    for (const Entry& entry : batch) {
      std::array<std::uint64_t, 2> command{};
      std::memcpy(command.data(), entry.data.data(), sizeof command);
      Writer& writer = state_.writers.at(command[0]);
      SLUICE_CHECK(writer.producer != entry.producer || writer.last < command[1]);
      writer = {entry.producer, command[1]};
      state_.hash = state_.hash * 31 + checksum(entry.data);
      const std::string text = std::to_string(++state_.count) + " " + std::to_string(state_.hash);
      replies.set(entry, text);
      if (state_.count % 64 == 0) ::dprintf(journal, "state %s\n", text.c_str());
    }
    save(replies.position());
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([copy = state_, blocks = blocks_](SnapshotWriter& out) mutable {
      copy.position = {};
      out.write(std::as_bytes(std::span(&copy, 1)));
      for (std::uint64_t i = 0; copy.count > 0 && i < blocks; ++i) out.put(block(copy.hash + i));
    });
  }
  void restore(SnapshotReader& in) override {
    SLUICE_CHECK(in.read(std::as_writable_bytes(std::span(&state_, 1))) == sizeof state_);
    for (std::uint64_t i = 0; state_.count > 0 && i < blocks_; ++i) {
      SLUICE_CHECK(in.get() == block(state_.hash + i));
    }
    save(in.position());
    ::dprintf(journal, "restored %lu %lu\n", state_.count, state_.hash);
  }

 private:
  static constexpr std::size_t kBlock = 100'000;
  static std::string block(std::uint64_t number) {
    return std::to_string(number).append(kBlock, static_cast<char>(number));
  }
  void save(const Position& position) {
    state_.position = position;
    if (store_ >= 0) SLUICE_CHECK(::pwrite(store_, &state_, sizeof state_, 0) == sizeof state_);
  }

  struct Writer {
    ProducerId producer;
    std::uint64_t last = 0;
  };
  struct {
    Position position;
    std::uint64_t count = 0, hash = 0;
    std::array<Writer, 8> writers;
  } state_;
  std::uint64_t blocks_;
  int store_;
};

void join(Config& config, const std::vector<std::string>& nodes) {
  struct : client::Events {
    void on_append(std::uint64_t, const client::AppendOutcome&) override {}
    void on_members(std::uint64_t, const client::MembersOutcome& got) override { outcome = got; }
    client::MembersOutcome outcome;
  } events;
  client::Options options;
  options.nodes = nodes;
  options.cluster_name = config.cluster_name;
  int error = 0;
  std::string why;
  const auto io = io::make_io({}, error).value();
  const auto client = client::Client::make(options, *io, events, why).value();
  client->members(0, {.change = client::MembersOptions::Change::kJoin,
                      .address = config.listen,
                      .token = 1,
                      .timeout_ms = 30'000});
  for (client->flush(); client->pending() > 0; client->flush()) io->run_once();
  config.node_id = events.outcome.node;
  config.catalogue = events.outcome.catalogue;
}

struct Arguments : std::map<std::string, std::vector<std::string>> {
  [[nodiscard]] std::uint32_t number(const std::string& name, std::uint32_t otherwise = 0) const {
    return contains(name) ? static_cast<std::uint32_t>(std::stoul(at(name).back())) : otherwise;
  }
};

Config config_of(Arguments& arguments) {
  Config config;
  config.node_id = NodeId(arguments.number("--node-id"));
  config.cluster_name = arguments["--cluster-id"].at(0);
  config.data_dir = arguments["--data-dir"].at(0);
  config.listen = arguments["--listen"].at(0);
  for (const std::string& peer : arguments["--peer"]) {
    config.peers.push_back({NodeId(static_cast<std::uint32_t>(std::stoul(peer))), peer.substr(2)});
  }
  config.shards = 1;
  config.pin = false;
  config.tail_bytes = config.segment_bytes = arguments.number("--segment-bytes");
  config.catch_up_bytes_per_s_min = arguments.number("--catch-up-bytes-per-s-min", 128 << 20);
  config.on_notice = [](const Notice& notice) {
    ::dprintf(journal, "%s\n", std::string(notice.event).append(" ").c_str());
    if (notice.level != Notice::Level::kDebug) std::fprintf(stderr, "%s\n", notice.line().c_str());
  };
  if (arguments.contains("--die-at-step")) config.io_backend = IoBackend::kEpoll;
  if (arguments.contains("--join") && !std::filesystem::exists(config.data_dir)) {
    join(config, arguments["--join"]);
  }
  return config;
}

}  // namespace

extern "C" {
// NOLINTBEGIN(bugprone-reserved-identifier)
int __real_rename(const char* from, const char* to);
int __wrap_rename(const char* from, const char* to) {
  return step("rename", from), __real_rename(from, to);
}
int __real_fsync(int file);
int __wrap_fsync(int file) { return step("fsync", file), __real_fsync(file); }
int __real_fdatasync(int file);
int __wrap_fdatasync(int file) { return step("fdatasync", file), __real_fdatasync(file); }
// NOLINTEND(bugprone-reserved-identifier)
}

int main(int argc, char** argv) {
  Arguments arguments;
  for (int i = 1; i + 1 < argc; ++i) arguments[argv[i]].push_back(argv[i + 1]);
  const Config config = config_of(arguments);
  steps_left = arguments.number("--die-at-step");
  journal = ::open((config.data_dir + ".journal").c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
  const auto engine = Engine::start(config);
  if (!engine) return std::fprintf(stderr, "%s\n", engine.error().c_str()), 1;
  const std::uint32_t node = (*engine)->node().value();
  std::fprintf(stderr, "node %u of cluster listens on %s\n", node, config.listen.c_str());

  const std::string path = config.data_dir + ".store";
  const int store =
      arguments.number("--stores") ? ::open(path.c_str(), O_RDWR | O_CREAT, 0600) : -1;
  const ReplicaOptions options{.snapshot_every = arguments.number("--snapshot-every", 8192),
                               .keep_bytes = 0};
  const auto ledger =
      (*engine)
          ->replicate<Ledger>(GroupId(0), options, arguments.number("--ballast-bytes"), store)
          .value();
  for (std::array<std::uint64_t, 2> command{node, 0}; ledger->status().problem.empty();) {
    std::array<Future<Result<Reply>>, 8> futures;
    for (auto& future : futures)
      future = (++command[1], ledger->propose(std::as_bytes(std::span(command))));
    for (auto& future : futures) {
      if (const auto reply = future.get()) ::dprintf(journal, "reply %s\n", reply->data.c_str());
    }
    if (command[1] == arguments.number("--snapshot-after")) ledger->snapshot();
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return 1;
}
