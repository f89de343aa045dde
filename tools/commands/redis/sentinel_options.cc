#include "tools/commands/redis/sentinel_options.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/listeners/redis/error.h"

namespace sluice::tools {
namespace {

using redis::sentinel::Place;

/// Throws redis::Error.
Place split_address(const std::string& address) {
  std::string host = redis::host_of(address);
  const auto port = static_cast<std::uint16_t>(std::stoul(address.substr(host.size() + 1)));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return {host, port};
}

bool is_wildcard(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

bool is_one_word(const std::string& text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

Place place_for_clients(const char* option, const std::string& address) try {
  const Place place = split_address(address);
  if (is_wildcard(place.host) || !is_one_word(place.host) || place.port == 0)
    throw redis::Error("no client can connect to " + address);
  return place;
} catch (const redis::Error& error) {
  throw UsageError(fmt::format("--{}: {}", option, error.what()));
}

}  // namespace

void SentinelOptions::declare(OptionSet& options) {
  options.text("redis-sentinel-listen", listen_, "HOST:PORT",
               "address for clients that find Redis through Sentinel (default: none)");
  options.text("redis-sentinel-name", name_, "NAME",
               "the name of the master that they ask for (default: " + name_ + ")");
  options.text("redis-sentinel-announce", address_, "HOST:PORT",
               "where they reach --redis-listen, behind a translated address");
  options.list("redis-sentinel-peers", peers_, "ID=HOST:PORT,...",
               "where they reach --redis-sentinel-listen of each node, for clients that replace "
               "their own list");
}

redis::sentinel::Options SentinelOptions::resolve(const OptionSet& options,
                                                  const std::string& redis_listen) const {
  if (listen_.empty()) {
    for (const char* option :
         {"redis-sentinel-name", "redis-sentinel-announce", "redis-sentinel-peers"}) {
      if (options.given(option))
        throw UsageError(fmt::format("--{} needs --redis-sentinel-listen", option));
    }
    return {};
  }
  if (!is_one_word(name_)) throw UsageError("--redis-sentinel-name must be one word of ASCII");
  redis::sentinel::Options result{
      .listen = listen_, .name = name_, .master = master_at(redis_listen)};
  for (const std::string& peer : peers_) {
    const std::size_t equals = peer.find('=');
    const std::uint64_t id = parse_number(peer.substr(0, equals)).value_or(0);
    if (equals == std::string::npos || id == 0 || id > UINT32_MAX)
      throw UsageError("--redis-sentinel-peers: \"" + peer + "\" is not ID=HOST:PORT");
    const Place place = place_for_clients("redis-sentinel-peers", peer.substr(equals + 1));
    if (!result.others.emplace(NodeId(static_cast<std::uint32_t>(id)), place).second)
      throw UsageError(fmt::format("--redis-sentinel-peers names node {} twice", id));
  }
  return result;
}

Place SentinelOptions::master_at(const std::string& redis_listen) const try {
  const std::vector<redis::Address> asked_at = redis::resolve(listen_);
  if (!address_.empty()) return place_for_clients("redis-sentinel-announce", address_);
  const redis::Address served_at = redis::resolve(redis_listen).front();
  const std::string host = split_address(served_at.text()).host;
  const auto is_v6 = [](const redis::Address& one) { return one.storage.ss_family == AF_INET6; };
  const bool is_too_local =
      served_at.is_loopback() && !std::ranges::all_of(asked_at, &redis::Address::is_loopback);
  if (is_too_local || (host == "0.0.0.0" && std::ranges::any_of(asked_at, is_v6))) {
    throw redis::Error(fmt::format(
        "some clients of {} cannot reach --redis-listen {}: give both the same host, or "
        "give --redis-sentinel-announce",
        listen_, redis_listen));
  }
  return {is_wildcard(host) ? "" : split_address(redis_listen).host};
} catch (const redis::Error& error) {
  throw UsageError(fmt::format("--redis-sentinel-listen: {}", error.what()));
}

}  // namespace sluice::tools
