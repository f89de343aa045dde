// peer_stream: batches of one size at a fixed rate, from librdkafka or from Sluice's own client.
// The caller measures the nodes meanwhile (perf/comparison/stream.py).
//
// It prints its counts as a line of JSON: when all clients are connected, for each line of its
// input, and at the end. It ends when its input ends, or after --records. Before that it waits
// until each record is acknowledged, and consumed if there are consumers.
#include "perf/peers/stream.h"

#include <fmt/format.h>
#include <openssl/ssl.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <random>
#include <stdexcept>
#include <thread>
#include <utility>

#include "tools/cli/usage.h"

namespace sluice::peers {
namespace {

using tools::monotonic_ns;

constexpr std::uint64_t kTurnNs = 10'000'000;
constexpr std::uint64_t kSilentNs = 20'000'000'000;

struct Options {
  StreamOptions clients;
  bool kafka = false;
  double rate = 0;
  std::uint32_t outstanding = 16'384;
  std::uint64_t records = 0;
};

std::atomic<const char*> negotiated_cipher = "";

/// Neither library tells its cipher suite. OpenSSL calls this hook for each new connection.
void watch_handshakes() {
  const auto on_new = [](void* ssl, void*, CRYPTO_EX_DATA*, int, long, void*) {
    SSL_set_info_callback(static_cast<SSL*>(ssl), [](const SSL* done, int where, int) {
      if ((where & SSL_CB_HANDSHAKE_DONE) != 0) negotiated_cipher = SSL_get_cipher_name(done);
    });
  };
  CRYPTO_get_ex_new_index(CRYPTO_EX_INDEX_SSL, 0, nullptr, on_new, nullptr, nullptr);
}

class Stream {
 public:
  explicit Stream(const Options& options)
      : options_(options),
        shape_(options.clients),
        value_(shape_.record_bytes, '\0'),
        clients_((options.kafka ? kafka_clients : native_clients)(shape_, counts_)) {
    std::minstd_rand random;
    for (char& byte : value_) byte = static_cast<char>(random() >> 8);
  }

  void run() {
    if (shape_.producers == 0) {
      wait_until([&] { return counts_.consumed >= options_.records; });
    } else if (options_.records > 0) {
      send_records(options_.records);
    } else {
      send_records(std::uint64_t{shape_.producers} * shape_.partitions * shape_.batch_records);
      print();
      std::thread([this] { answer_input(); }).detach();
      send_until_stopped();
    }
    print();
  }

 private:
  [[nodiscard]] bool has_room() const {
    return counts_.sent - counts_.acknowledged + shape_.batch_records <= options_.outstanding;
  }

  /// The partitions take turns, and so do the producers. Each producer comes to each partition.
  void send_batch() {
    const std::uint64_t partition = batches_ % shape_.partitions;
    const std::uint64_t producer = (batches_ / shape_.partitions + partition) % shape_.producers;
    ++batches_;
    counts_.sent += shape_.batch_records;
    clients_->send(static_cast<std::uint32_t>(producer), static_cast<std::uint32_t>(partition),
                   value_);
  }

  void send_records(std::uint64_t count) {
    while (counts_.sent < count) {
      wait_until([&] { return has_room(); });
      send_batch();
    }
    drain();
  }

  void send_until_stopped() {
    const double interval_ns = options_.rate > 0 ? 1e9 * shape_.batch_records / options_.rate : 0;
    const std::uint64_t start_ns = monotonic_ns(), before = batches_;
    const auto due_ns = [&] {
      return start_ns +
             static_cast<std::uint64_t>(static_cast<double>(batches_ - before) * interval_ns);
    };
    while (!stopped_) {
      const std::uint64_t now_ns = monotonic_ns();
      while (has_room() && due_ns() <= now_ns) send_batch();
      clients_->poll(has_room() ? due_ns() : now_ns + kTurnNs);
    }
    drain();
  }

  void drain() {
    wait_until([&] {
      return counts_.acknowledged == counts_.sent &&
             (shape_.consumers == 0 || counts_.consumed >= counts_.sent);
    });
  }

  template <class Done>
  void wait_until(Done done) {
    for (std::uint64_t seen = 0, progress_ns = monotonic_ns(); !done();) {
      const std::uint64_t now_ns = monotonic_ns(),
                          answers = counts_.acknowledged + counts_.consumed;
      if (std::exchange(seen, answers) != answers) progress_ns = now_ns;
      if (now_ns - progress_ns > kSilentNs)
        throw std::runtime_error("records stay without an answer: " + counts_text());
      clients_->poll(now_ns + kTurnNs);
    }
  }

  void answer_input() {
    for (std::string line; std::getline(std::cin, line);) print();
    stopped_ = true;
  }

  [[nodiscard]] std::string counts_text() const {
    return fmt::format(
        R"({{"seconds": {}, "sent": {}, "acknowledged": {}, "consumed": {}, "cipher": "{}"}})",
        static_cast<double>(monotonic_ns() - began_ns_) / 1e9, counts_.sent.load(),
        counts_.acknowledged.load(), counts_.consumed.load(), negotiated_cipher.load());
  }

  void print() const {
    fmt::print("{}\n", counts_text());
    std::fflush(stdout);
  }

  const Options& options_;
  const StreamOptions& shape_;
  const std::uint64_t began_ns_ = monotonic_ns();
  std::string value_;
  StreamCounts counts_;
  std::unique_ptr<StreamClients> clients_;
  std::uint64_t batches_ = 0;
  std::atomic<bool> stopped_ = false;
};

}  // namespace
}  // namespace sluice::peers

int main(int argc, char** argv) {
  sluice::peers::Options options;
  sluice::peers::StreamOptions& clients = options.clients;
  CLI::App app("Batches of one size at a fixed rate");
  app.add_option("--server", clients.servers, "HOST:PORT,...")->required()->delimiter(',');
  app.add_flag("--kafka", options.kafka, "use librdkafka and the topic perf");
  app.add_option("--set", clients.settings, "NAME=VALUE for the producers of librdkafka");
  app.add_option("--tls-dir", clients.tls_dir);
  app.add_option("--partitions", clients.partitions)->check(CLI::Range(1, 65'536));
  app.add_option("--producers", clients.producers)->check(CLI::Range(0, 1000));
  app.add_option("--consumers", clients.consumers)->check(CLI::Range(0, 1000));
  app.add_option("--record-bytes", clients.record_bytes)->check(CLI::Range(1, 1 << 20));
  app.add_option("--batch-records", clients.batch_records)->check(CLI::Range(1, 1000));
  app.add_option("--rate", options.rate, "records a second; 0: a closed loop");
  app.add_option("--outstanding", options.outstanding, "records")->check(CLI::Range(1, 100'000));
  app.add_option("--records", options.records,
                 "send so many at once; without producers, read them");
  CLI11_PARSE(app, argc, argv);
  options.outstanding = std::max(options.outstanding, clients.batch_records);
  sluice::peers::watch_handshakes();
  // It is never destroyed, and no exit handler runs: other threads still use it.
  try {
    (new sluice::peers::Stream(options))->run();
  } catch (const std::exception& error) {
    fmt::print(stderr, "{}\n", error.what());
    std::_Exit(1);
  }
  std::_Exit(0);
}
