#include "tools/commands/kafka/kafka_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "engine/node/cgroup.h"
#include "tools/cli/errors.h"
#include "tools/listeners/common/sockets.h"
#include "tools/node/options.h"
#include "wire/address.h"

namespace sluice::tools {
namespace {

/// Java's client sends batches of almost 1 MiB, and the log adds a header.
constexpr std::uint32_t kKafkaBatchBytes = 2u << 20;

kafka::Broker broker_of(std::string_view option, const std::string& address) {
  if (!is_address(address, /*port_may_be_zero=*/true))
    throw UsageError(fmt::format("{}: \"{}\" is not HOST:PORT", option, address));
  const std::size_t colon = address.rfind(':');
  const std::size_t brackets = address.starts_with('[') ? 1 : 0;
  return {address.substr(brackets, colon - 2 * brackets),
          static_cast<std::uint16_t>(std::stoul(address.substr(colon + 1)))};
}

bool names_loopback(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("localhost:") ||
         address.starts_with("[::1]:");
}

/// Keeps the limit if the other sizes that the user gave are too small for a higher one.
void raise_batch_bytes(Config& config) {
  const std::string problem = raise_batch_limit(config, kKafkaBatchBytes);
  if (!problem.empty() && config.on_notice) {
    config.on_notice({Notice::Level::kWarning, "options",
                      fmt::format("--batch-bytes-max stays at 1 MiB, which is too small for the "
                                  "largest batches of Kafka's Java client. With 2 MiB: {}",
                                  problem)});
  }
}

/// The threads of the node take half of the limit, and it compacts at most one log for each GiB
/// (engine/node/resources.h).
void fit_to_memory(kafka::ServiceOptions& service, const OptionSet& options) {
  const std::optional<double> limit_bytes = own_cgroup_limits().memory_bytes;
  if (!limit_bytes) return;
  const auto lower = [&](std::size_t& bytes, double parts) {
    bytes = static_cast<std::size_t>(std::min(static_cast<double>(bytes), *limit_bytes / parts));
  };
  if (!options.given("kafka-memory-bytes")) lower(service.memory_bytes, 8);
  lower(service.pass_bytes, 6);
}

}  // namespace

KafkaOptions::KafkaOptions(bool is_default) : is_default_(is_default) {
  if (!is_default) return;
  service_.listen = "127.0.0.1:9092";
  service_.auto_create = true;
}

void KafkaOptions::declare(OptionSet& options) {
  options.text(
      "kafka", service_.listen, "HOST:PORT",
      is_default_
          ? "address for Kafka clients (default: 127.0.0.1:9092)"
          : "address for clients of Kafka's protocol; the default of --batch-bytes-max is then "
            "2MiB (default: no such port)");
  options.text(
      "kafka-advertise", advertised_, "HOST:PORT",
      "where Kafka clients reach this node; they learn it from any node (default: --kafka)");
  options.flag("kafka-auto-create", service_.auto_create,
               is_default_ ? "create a topic when a Kafka client asks for it; this is the default"
                           : "create a topic when a Kafka client asks for it");
  if (is_default_)
    options.flag("kafka-no-auto-create", no_auto_create_,
                 "create topics only for admin clients and 'sluice topic create'");
  options.number("kafka-partitions", service_.default_partitions, {1, 10'000},
                 "partitions of a topic that is created automatically, or without a number");
  options.choice(
      "kafka-replicas", replicas_, {"all", "3", "5", "7"},
      "the fewest nodes that have each partition of a new topic; a client can ask for more");
  options.number("kafka-connections-max", service_.connections_max, {1, 1'000'000},
                 "connections of Kafka clients; at most half the limit of open files");
  options.size("kafka-memory-bytes", service_.memory_bytes, {4u << 20, 1ull << 40},
               "memory for the requests and answers of Kafka clients; the default is at most an "
               "eighth of a container's limit");
  options.choice("kafka-tls-min-version", tls_min_version_, {"1.2", "1.3"},
                 "the oldest TLS that Kafka clients may use; the node's other ports need 1.3");
  options.number("kafka-session-timeout-ms", service_.session_timeout_ms, {1000, 1'800'000},
                 "a consumer with group.protocol=consumer loses its partitions after this time "
                 "without a heartbeat");
}

std::optional<kafka::ServiceOptions> KafkaOptions::resolve(const OptionSet& options,
                                                           Config& config) const {
  if (service_.listen.empty()) {
    for (const char* const name :
         {"kafka-advertise", "kafka-auto-create", "kafka-partitions", "kafka-connections-max",
          "kafka-memory-bytes", "kafka-tls-min-version", "kafka-session-timeout-ms",
          "kafka-replicas"}) {
      if (options.given_here(name)) throw UsageError(fmt::format("--{} needs --kafka", name));
    }
    return std::nullopt;
  }
  kafka::ServiceOptions service = service_;
  service.allows_tls_1_2 = tls_min_version_ == "1.2";
  if (replicas_ != "all") service.replicas = static_cast<std::uint8_t>(std::stoul(replicas_));
  if (no_auto_create_) service.auto_create = false;
  service.advertised = broker_of("--kafka", service.listen);
  if (!advertised_.empty()) service.advertised = broker_of("--kafka-advertise", advertised_);
  if (service.advertised.host.find_first_not_of("0.:") == std::string::npos) {
    throw UsageError(fmt::format(
        "clients cannot connect to {}: name this machine in --kafka-advertise HOST:PORT",
        service.advertised.host));
  }
  if (!options.given("kafka") && advertised_.empty() && !names_loopback(config.listen) &&
      config.on_notice) {
    config.on_notice({Notice::Level::kWarning, "options",
                      fmt::format("Kafka's clients on other machines cannot reach {}, nor the "
                                  "partitions that this node leads: give --kafka HOST:PORT",
                                  service.listen)});
  }
  config.listener_ports.push_back(
      {.address = service.listen, .shard_bytes = kafka::ServiceOptions::kShardBytes});
  fit_to_memory(service, options);
  service.connections_max =
      listeners::connections_that_fit(service.connections_max, /*descriptors_each=*/1);
  if (!options.given("batch-bytes-max")) raise_batch_bytes(config);
  return service;
}

}  // namespace sluice::tools
