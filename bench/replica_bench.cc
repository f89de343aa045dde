// The figures of state machines and subscriptions: sluice_replica_bench DIRECTORY PORT [MEGABYTES]
//
// Three nodes run in this process, at PORT and the next two. DIRECTORY must not exist, and is
// removed.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "engine/io/buffer.h"
#include "engine/replica/replica.h"
#include "engine/replica/subscription.h"

namespace {

using namespace sluice;
namespace fs = std::filesystem;

const std::string kEntry(100, 'x');
constexpr GroupId kMachine{0}, kPlain{1};

double now_s() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

double median_us(std::vector<double>& seconds) {
  std::ranges::sort(seconds);
  return seconds[seconds.size() / 2] * 1e6;
}

struct Stopwatch : StateMachine {
  explicit Stopwatch(double* at) : applied_s(at) {}
  void apply(std::span<const Entry>, Replies&) override { *applied_s = now_s(); }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([](SnapshotWriter&) {});
  }
  void restore(SnapshotReader&) override {}
  double* applied_s;
};

class Appender : private LocalEvents {
 public:
  explicit Appender(Engine& engine) : client_(engine.local_client({}, *this).value()) {}

  /// False: not all entries were committed.
  bool append(std::uint64_t count, std::size_t inflight_max) {
    failed_ = false;
    while (count > 0 || client_->pending() > 0) {
      while (count > 0 && client_->pending() < inflight_max &&
             client_->append(0, {.group = kPlain}, std::as_bytes(std::span(kEntry))) == Errc::kOk) {
        --count;
      }
      client_->flush();
      if (client_->poll() == 0) client_->wait(1000);
    }
    return !failed_;
  }
  Index last;

 private:
  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override {
    failed_ |= outcome.code != Errc::kOk;
    last = outcome.index;
  }
  std::unique_ptr<LocalClient> client_;
  bool failed_ = false;
};

/// Returns the seconds for so many entries. It reads a byte of each.
double follow(Engine& engine, Index from, std::uint64_t count) {
  const double begin = now_s();
  const auto log = engine.subscribe(kPlain, {.from = from}).value();
  for (std::uint64_t seen = 0; seen < count;) {
    const auto batch = log->next(1000).value();
    for (const LogEntry& entry : batch) seen += entry.text().back() == 'x';
  }
  return now_s() - begin;
}

/// Returns the bytes a second of direct reads of the same files: 1 MiB each, four at a time.
double disk_bandwidth(const fs::path& directory) {
  constexpr off_t kRead = 1 << 20, kReaders = 4;
  std::vector<fs::path> files;
  for (const auto& file : fs::directory_iterator(directory)) {
    if (file.path().extension() == ".segment") files.push_back(file.path());
  }
  std::ranges::sort(files);
  files.resize(std::max<std::size_t>(files.size(), 3) - 2);  // the newest have unwritten blocks
  double bytes = 0;
  for (const fs::path& path : files) bytes += static_cast<double>(fs::file_size(path));
  const double begin = now_s();
  std::vector<std::jthread> readers;
  for (off_t reader = 0; reader < kReaders; ++reader) {
    readers.emplace_back([&files, reader] {
      const io::AlignedBuffer buffer(kRead);
      for (const fs::path& path : files) {
        const int file = ::open(path.c_str(), O_RDONLY | O_DIRECT);
        SLUICE_CHECK(file >= 0);
        for (off_t at = reader; ::pread(file, buffer.data(), kRead, at * kRead) > 0;)
          at += kReaders;
        ::close(file);
      }
    });
  }
  readers.clear();
  return bytes / (now_s() - begin);
}

using Engines = std::vector<std::unique_ptr<Engine>>;

void measure_latency(const Engines& engines, Appender& appender) {
  std::vector<double> applied_s(engines.size()), commits, applies, replies;
  std::vector<std::unique_ptr<Replica<Stopwatch>>> replicas;
  for (std::size_t i = 0; i < engines.size(); ++i) {
    replicas.push_back(engines[i]->replicate<Stopwatch>(kMachine, {}, &applied_s[i]).value());
  }
  SLUICE_CHECK(replicas[0]->propose(kEntry).get().has_value());
  const std::size_t leader = replicas[0]->status().leader.value() - 1;
  for (const double end = now_s() + 6; now_s() < end;) {
    for (int i = 0; i < 100; ++i) {
      const double begin = now_s();
      SLUICE_CHECK(appender.append(1, 1));
      commits.push_back(now_s() - begin);
    }
    for (int i = 0; i < 100; ++i) {
      const double begin = now_s();
      SLUICE_CHECK(replicas[leader]->propose(kEntry).get().has_value());
      replies.push_back(now_s() - begin);
      applies.push_back(applied_s[leader] - begin);
    }
  }
  std::printf(
      "p50, one in flight: committed %.0f us, applied %.0f us (%.2f times), reply %.0f us\n",
      median_us(commits), median_us(applies), median_us(applies) / median_us(commits),
      median_us(replies));
}

void measure_subscriptions(Engine& engine, Appender& appender, std::uint64_t count,
                           const fs::path& shard) {
  const Index first = appender.last.next();
  const auto per_s = [](std::uint64_t entries, double s) {
    return static_cast<double>(entries) / s;
  };
  const double begin = now_s();
  std::thread subscriber([&] { follow(engine, first, count); });
  SLUICE_CHECK(appender.append(count, 65'536));
  const double end = now_s();
  subscriber.join();
  std::printf("under %.0f appends/s, the subscriber ends %.1f ms after the last one\n",
              per_s(count, end - begin), (now_s() - end) * 1e3);

  const std::uint64_t in_memory = std::min(count, Config{}.tail_bytes / kEntry.size());
  const std::uint64_t newest = in_memory / 2, oldest = count - in_memory;
  std::printf("from memory: %.0f entries/s\n",
              per_s(newest, follow(engine, appender.last - newest, newest)));
  for (int round = 0; round < 3 && oldest > 0; ++round) {
    const double history = per_s(oldest * kEntry.size(), follow(engine, first, oldest));
    const double disk = disk_bandwidth(shard);
    std::printf("from disk: %.0f MB/s of payload, %.2f of the disk's %.0f MB/s\n", history / 1e6,
                history / disk, disk / 1e6);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3 || !fs::create_directory(argv[1])) {
    std::fputs("usage: sluice_replica_bench NEW_DIRECTORY PORT [MEGABYTES]\n", stderr);
    return 2;
  }
  const fs::path directory = argv[1];
  Config config;
  config.cluster_name = "replica-bench";
  config.groups = 2;
  config.shards = 1;
  config.pin = config.spread_leaders = false;
  config.election_timeout_ms = 2000;
  for (std::uint32_t i = 0; i < 3; ++i) {
    config.peers.push_back({NodeId(i + 1), "127.0.0.1:" + std::to_string(std::stoul(argv[2]) + i)});
  }
  Engines engines;
  for (const PeerAddress& peer : config.peers) {
    config.node_id = peer.node;
    config.listen = peer.address;
    config.data_dir = directory / std::to_string(engines.size());
    auto engine = Engine::start(config);
    if (!engine) return std::fprintf(stderr, "%s\n", engine.error().c_str()), 1;
    engines.push_back(std::move(*engine));
  }
  std::size_t leader = 0;
  while (!Appender(*engines[leader]).append(1, 1)) {
    leader = (leader + 1) % engines.size();
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  Appender appender(*engines[leader]);
  measure_latency(engines, appender);
  const std::uint64_t megabytes = argc > 3 ? std::stoul(argv[3]) : 1000;
  measure_subscriptions(*engines[leader], appender, megabytes * 1'000'000 / kEntry.size(),
                        directory / std::to_string(leader) / "shard-0");
  engines.clear();
  fs::remove_all(directory);
}
