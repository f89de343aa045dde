// CLIENT LIST and CLIENT KILL with the clients' real addresses. Redis itself sees only its Unix
// socket. It does no IO.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace sluice::redis {

/// The two ends of a client's connection to its node, as "10.0.0.1:4711".
struct Endpoints {
  std::string client{}, node{};

  /// True for a node's own client, such as Sentinel's probe. No other one has the port 0.
  [[nodiscard]] bool is_own() const { return client.ends_with(":0"); }
};
/// By Redis' id of the connection. It has only those that pass the proxy.
using ClientTable = std::unordered_map<std::uint64_t, Endpoints>;

/// Takes a whole reply to CLIENT LIST or CLIENT INFO. It returns an error unchanged, and
/// leaves out the nodes' own clients.
[[nodiscard]] std::string with_real_addresses(std::string_view reply, const ClientTable& clients);

struct Kill {
  std::unordered_set<std::uint64_t> ids{};  // of the connections to close
  std::string reply{};
};
/// `words` is a CLIENT KILL of the client `own_id`, and `list` is the text of Redis' CLIENT LIST.
[[nodiscard]] Kill plan_kill(const std::vector<std::string>& words, std::uint64_t own_id,
                             std::string_view list, const ClientTable& clients);

}  // namespace sluice::redis
