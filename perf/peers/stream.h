// The clients of peer_stream (stream.cc): producers and consumers of one protocol, on one thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace sluice::peers {

struct StreamOptions {
  std::vector<std::string> servers;
  /// A user's directory from `sluice tls`. Empty: no TLS.
  std::string tls_dir;
  /// Partitions of the topic "perf", or the groups from 0 on.
  std::uint32_t partitions = 1;
  std::uint32_t producers = 0;
  /// Each reads its own range of the partitions. Without producers they begin at the first record,
  /// and otherwise at the end.
  std::uint32_t consumers = 0;
  std::uint32_t record_bytes = 1024;
  std::uint32_t batch_records = 15;
  /// NAME=VALUE for the producers of librdkafka.
  std::vector<std::string> settings;

  [[nodiscard]] std::uint32_t consumer_of(std::uint32_t partition) const {
    return static_cast<std::uint32_t>(std::uint64_t{partition} * consumers / partitions);
  }
};

/// Numbers of records. Another thread reads them.
struct StreamCounts {
  std::atomic<std::uint64_t> sent = 0, acknowledged = 0, consumed = 0;
};

/// All functions throw std::runtime_error if a request has failed.
class StreamClients {
 public:
  virtual ~StreamClients() = default;
  /// Sends one batch, in which each record has this value. The value outlives the clients.
  virtual void send(std::uint32_t producer, std::uint32_t partition, std::string& value) = 0;
  /// Counts the answers, and waits at most until this time of monotonic_ns().
  virtual void poll(std::uint64_t until_ns) = 0;
};

/// `options` and `counts` outlive the clients.
[[nodiscard]] std::unique_ptr<StreamClients> kafka_clients(const StreamOptions& options,
                                                           StreamCounts& counts);
[[nodiscard]] std::unique_ptr<StreamClients> native_clients(const StreamOptions& options,
                                                            StreamCounts& counts);

}  // namespace sluice::peers
