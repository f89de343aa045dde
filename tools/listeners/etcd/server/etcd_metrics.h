// The series of etcd's dashboard and alerts that have a true meaning here, under etcd's names.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "engine/listener/listener_host.h"
#include "tools/listeners/etcd/server/watches.h"

namespace sluice::etcd::server {

inline constexpr std::array<std::string_view, net::kCodeCount> kCodeNames{
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

struct MetricSources {
  const net::Traffic* traffic = nullptr;
  const Watches* watches = nullptr;
};

/// Returns the series of the store and the calls. Call it on the thread of the clients.
[[nodiscard]] std::string etcd_metrics_text(const Context& context, MetricSources sources);
/// Returns those of the disk. It waits for the node's threads, for a second at most.
[[nodiscard]] std::string node_metrics_text(Engine& engine, const ListenerHost& host);
/// Returns those of the process. The port of --metrics has its own.
[[nodiscard]] std::string process_metrics_text();

}  // namespace sluice::etcd::server
