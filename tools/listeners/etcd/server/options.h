// The options of a node's server for etcd's clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/etcd/auth/options.h"
#include "tools/listeners/etcd/store/revisions.h"
#include "wire/ids.h"

namespace sluice::etcd::server {

struct Url {
  bool has_tls = false;
  std::string host;        // an IPv6 address has its brackets
  std::uint16_t port = 0;  // 0: any free one

  /// Reads http://HOST:PORT or https://HOST:PORT.
  [[nodiscard]] static std::optional<Url> parse(std::string_view text);
  [[nodiscard]] std::string address() const { return host + ":" + std::to_string(port); }
  [[nodiscard]] std::string text() const { return (has_tls ? "https://" : "http://") + address(); }
  /// Returns true for 0.0.0.0 and [::].
  [[nodiscard]] bool is_wildcard() const {
    return host.find_first_not_of("0.:[]") == std::string::npos;
  }
};

struct Options {
  std::vector<Url> listen;
  std::vector<Url> advertised;  // empty: those of `listen`, with their real ports
  std::string name;             // for MemberList; empty: "node-" and the node's number
  GroupId group{1};             // of the store; not 0, which an admin mark does not protect
  /// The value of the leader becomes the quota of the store. 0: that stays as it is.
  std::uint64_t quota_bytes = 0;
  /// The values of the leader become the limits of the store. 0: that limit stays as it is.
  std::uint32_t request_bytes_max = 0, txn_ops_max = 0;
  /// The leader compacts what is older than this time, or than so many revisions. 0: it does not.
  std::uint64_t history_ns = 0, history_revisions = 0;
  std::uint64_t snapshot_every_bytes = std::uint64_t{256} << 20;  // of log
  /// If true, `snapshot_every_bytes` is only the minimum, and a larger store gets more log.
  bool snapshot_interval_grows = true;
  std::string data_dir;  // of the node; a snapshot pauses less if that disk has little room
  /// A watch with progress_notify hears the revision after this time without events.
  std::uint64_t progress_interval_ns = std::uint64_t{600} * 1'000'000'000;
  /// Refuses clients without the certificate of a user, in every mode of the cluster.
  bool needs_certificate = false;
  std::uint32_t connections_max = 4096;
  std::size_t memory_bytes = 256u << 20;  // for all calls (net/memory.h)
  auth::Options auth{};
  RevisionDigits revision_digits = RevisionDigits::kAuto;  // after a restore or a recovery
};

}  // namespace sluice::etcd::server
