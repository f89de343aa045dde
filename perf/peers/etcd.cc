// peer_etcd: a load on etcd's v3 API. It measures etcd and `sluice etcd`.
//
// Durable: etcd answers when a majority has flushed its write-ahead log.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "perf/peers/grpc.h"
#include "perf/peers/load.h"
#include "perf/peers/socket.h"
#include "tools/cli/usage.h"

namespace sluice::peers {
namespace {

using tools::monotonic_ns;
using Connection = GrpcConnection;

constexpr std::uint64_t kReadyNs = 60'000'000'000;
constexpr const char *kPut = "/etcdserverpb.KV/Put", *kRange = "/etcdserverpb.KV/Range",
                     *kTxn = "/etcdserverpb.KV/Txn", *kWatch = "/etcdserverpb.Watch/Watch";
constexpr std::uint32_t kStreamTag = Connection::kStreamTag;

// Protocol buffers, as far as they are needed here.
void put_varint(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) out += static_cast<char>(value | 0x80);
  out += static_cast<char>(value);
}
void put_bytes(std::string& out, unsigned field, std::string_view bytes) {
  put_varint(out, field << 3 | 2);
  put_varint(out, bytes.size());
  out += bytes;
}
std::uint64_t take_varint(std::string_view& in) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; !in.empty() && shift < 64; shift += 7) {
    const auto byte = static_cast<unsigned char>(in.front());
    in.remove_prefix(1);
    value |= std::uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) break;
  }
  return value;
}
/// A field of a message: a number, or the bytes of a string or message.
struct Field {
  std::uint64_t number = 0;
  std::string_view bytes;
};
/// Leaves the bytes after the field in `in`.
std::optional<Field> take_field(std::string_view& in, unsigned wanted) {
  while (!in.empty()) {
    const std::uint64_t tag = take_varint(in);
    Field field{take_varint(in), {}};
    if ((tag & 7) == 2) {
      field.bytes = in.substr(0, field.number);
      in.remove_prefix(field.bytes.size());
    } else if ((tag & 7) != 0) {
      return {};
    }
    if (tag >> 3 == wanted) return field;
  }
  return {};
}

std::optional<Field> find_field(std::string_view in, unsigned wanted) {
  return take_field(in, wanted);
}

/// etcdserverpb.StatusResponse: header = 1 (member_id = 2), leader = 4. Nothing if there is none
/// yet.
std::optional<bool> leads(const std::string& server) {
  try {
    Connection connection(server);
    connection.call("/etcdserverpb.Maintenance/Status", {}, 0);
    for (int turn = 0; turn < 50 && connection.answers().empty(); ++turn) {
      connection.send();
      wait_for(connection.socket(), 20'000'000);
      connection.receive();
    }
    if (connection.answers().empty()) return {};
    const std::string& answer = connection.answers().front().message;
    const auto header = find_field(answer, 1);
    const auto leader = find_field(answer, 4);
    const auto member = header ? find_field(header->bytes, 2) : std::nullopt;
    if (!member || !leader || leader->number == 0) return {};
    return member->number == leader->number;
  } catch (const std::runtime_error&) {
    return {};  // not up yet
  }
}

/// All members must know a leader.
std::size_t find_leader(const std::vector<std::string>& servers) {
  for (const std::uint64_t give_up_ns = monotonic_ns() + kReadyNs; monotonic_ns() < give_up_ns;) {
    std::optional<std::size_t> leader;
    std::size_t up = 0;
    for (std::size_t i = 0; i < servers.size(); ++i)
      if (const auto answer = leads(servers[i])) {
        ++up;
        if (*answer) leader = i;
      }
    if (leader && up == servers.size()) return *leader;
    ::usleep(100'000);
  }
  throw std::runtime_error("no leader");
}

struct Options {
  LoadOptions load;
  std::vector<std::string> servers;
  std::uint32_t connections = 4;
  std::string call = "put";
  std::uint32_t keys = 1'000'000;  // of "fill"
};

std::string key_request(std::uint32_t number) {
  std::string request;
  put_bytes(request, 1, fmt::format("k{:07}", number));
  return request;
}

std::string put_request(std::uint32_t number, const std::string& value) {
  std::string request = key_request(number);
  put_bytes(request, 2, value);
  return request;
}

/// Waits for at least one answer.
std::vector<Connection::Answer> await(Connection& connection) {
  for (const std::uint64_t give_up_ns = monotonic_ns() + kReadyNs; connection.answers().empty();) {
    if (monotonic_ns() > give_up_ns) throw std::runtime_error("a call stays without an answer");
    connection.send();
    wait_for(connection.socket(), 20'000'000);
    connection.receive();
  }
  return std::exchange(connection.answers(), {});
}

/// Puts `count` keys, with transactions of 16.
void fill(const std::string& server, std::uint32_t count, const std::string& value) {
  constexpr std::uint32_t kPutsPerTxn = 16, kTxnsInFlight = 64;
  Connection connection(server);
  std::size_t in_flight = 0;
  for (std::uint32_t next = 0; next < count || in_flight > 0;
       in_flight -= await(connection).size()) {
    for (; next < count && in_flight < kTxnsInFlight; ++in_flight) {
      std::string txn;
      for (std::uint32_t i = 0; i < kPutsPerTxn && next < count; ++i) {
        std::string operation;
        put_bytes(operation, 2, put_request(next++, value));
        put_bytes(txn, 2, operation);
      }
      connection.call(kTxn, txn, 0);
    }
  }
}

/// Returns a connection that watches all keys.
std::unique_ptr<Connection> watch(const std::string& server) {
  std::string create, request;
  put_bytes(create, 1, "k");
  put_bytes(create, 2, "l");
  put_bytes(request, 1, create);
  auto connection = std::make_unique<Connection>(server);
  connection->call(kWatch, request, kStreamTag);
  (void)await(*connection);
  return connection;
}

/// WatchResponse: events = 11 (kv = 2 (key = 1)). The key names the slot.
void complete_events(std::string_view response, Load& load, std::uint64_t now_ns) {
  while (const std::optional<Field> event = take_field(response, 11)) {
    const Field key = find_field(find_field(event->bytes, 2).value().bytes, 1).value();
    load.complete(static_cast<std::uint32_t>(std::stoul(std::string(key.bytes.substr(1)))), now_ns);
  }
}

/// RangeResponse: kvs = 2 (value = 5).
void check_value(std::string_view response, const std::string& value) {
  const std::optional<Field> pair = find_field(response, 2);
  if (!pair || find_field(pair->bytes, 5).value_or(Field{}).bytes != value)
    throw std::runtime_error("a read has not returned its value");
}

nlohmann::ordered_json measure(const Options& options) {
  const std::size_t leader = find_leader(options.servers);
  const std::string value(options.load.entry_bytes, 'x');
  if (options.call == "fill") {
    const std::uint64_t began_ns = monotonic_ns();
    fill(options.servers[leader], options.keys, value);
    return {{"entries_per_s", options.keys * 1e9 / static_cast<double>(monotonic_ns() - began_ns)}};
  }
  Load load(options.load);
  load.set_leader(leader);
  const bool gets = options.call == "get", watches = options.call == "watch";
  // A key for each entry in flight.
  std::vector<std::string> requests(std::min(load.slots(), 4096u));
  if (watches && load.slots() > requests.size())
    throw std::runtime_error("--call watch needs an --outstanding of at most 4096");
  for (std::uint32_t slot = 0; slot < requests.size(); ++slot)
    requests[slot] = gets ? key_request(slot) : put_request(slot, value);
  if (gets) fill(options.servers[leader], static_cast<std::uint32_t>(requests.size()), value);

  std::vector<std::unique_ptr<Connection>> connections;
  const std::uint32_t callers = std::min(options.connections, options.load.outstanding);
  for (std::uint32_t i = 0; i < callers; ++i)
    connections.push_back(std::make_unique<Connection>(options.servers[leader]));
  if (watches) connections.push_back(watch(options.servers[(leader + 1) % options.servers.size()]));
  std::vector<const Socket*> sockets;
  for (const auto& connection : connections) sockets.push_back(&connection->socket());
  const auto send_due = [&](std::uint64_t now_ns) {
    while (load.may_begin(now_ns)) {
      const std::uint32_t slot = load.begin(now_ns);
      connections[slot % callers]->call(gets ? kRange : kPut, requests[slot % 4096], slot);
    }
    for (const auto& connection : connections) connection->send();
  };
  load.start();
  for (std::uint64_t now_ns = monotonic_ns(); load.go_on(now_ns); now_ns = monotonic_ns()) {
    send_due(now_ns);
    wait_for(sockets, load.wait_ns(now_ns));
    for (const auto& connection : connections) {
      connection->receive();
      const std::uint64_t answered_ns = monotonic_ns();
      for (const Connection::Answer& answer : connection->answers()) {
        if (gets) check_value(answer.message, value);
        if (!watches) load.complete(answer.tag, answered_ns);
        if (answer.tag == kStreamTag) complete_events(answer.message, load, answered_ns);
      }
      connection->answers().clear();
      send_due(answered_ns);  // as separate clients would, without waiting for the others
    }
  }
  return load.report();
}

}  // namespace
}  // namespace sluice::peers

int main(int argc, char** argv) {
  CLI::App app("Measures a server of etcd's API.");
  sluice::peers::Options options;
  sluice::peers::declare(app, options.load);
  app.add_option("--server", options.servers, "HOST:PORT,... in the order of --pid")
      ->required()
      ->delimiter(',');
  app.add_option("--connections", options.connections)->check(CLI::Range(1, 64));
  app.add_option("--call", options.call,
                 "get: linearizable. watch: a put lasts until a follower has sent its event. fill: "
                 "only puts --keys different keys")
      ->check(CLI::IsMember({"put", "get", "watch", "fill"}));
  app.add_option("--keys", options.keys)->check(CLI::Range(1, 9'999'999));
  return sluice::peers::run_driver(app, argc, argv,
                                   [&] { return sluice::peers::measure(options); });
}
