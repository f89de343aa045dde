// The wait of a node whose data directory is below the floor (README.md, "Raising a directory").
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "engine/tls/context.h"
#include "wire/ids.h"

namespace sluice::bootstrap {

struct Voter {
  NodeId node;
  std::vector<std::string> addresses;  // all are asked
};

struct ConsentOptions {
  std::string cluster_name;
  std::uint64_t cluster_identity = 0;  // 0: not known
  NodeId self{};
  std::vector<Voter> voters{};  // with `self`, if it votes
  tls::Context* certificates = nullptr;
  bool is_open = true;              // the cluster needs no TLS between its nodes
  bool silent_are_lost = false;     // the operator says so
  std::function<bool()> stopped{};  // may be empty
  /// Hears what the node waits for and what to do, for people, whenever that changes.
  std::function<void(const std::string&)> on_waiting{};
};

/// Blocks until a majority of the voters runs a version that raises its directory too, or has the
/// floor active. Meanwhile it answers at the listening `sockets`, which it closes. It touches no
/// file of the data directory. Returns false if it was stopped.
[[nodiscard]] bool await_consent(io::Io& io, std::span<const io::Handle> sockets,
                                 const ConsentOptions& options);

}  // namespace sluice::bootstrap
