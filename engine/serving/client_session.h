// A client's connection, and what its requests keep between two frames.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "engine/net/connection.h"
#include "engine/serving/client_ref.h"
#include "engine/serving/read_request.h"
#include "engine/storage/read_window.h"
#include "wire/feature_set.h"
#include "wire/frame.h"
#include "wire/messages_generated.h"
#include "wire/tenure.h"

namespace sluice::access {
class Guest;
}

namespace sluice::serving {

struct ClientSession {
  ClientRef ref;
  net::Connection& connection;
  /// Its hello named this cluster.
  bool names_cluster = false;
  /// The version that its hello named, or 2 once it has sent a request of that version.
  std::uint8_t version = kVersion;
  /// Its hello named the feature compression. Other clients get plain batches.
  bool decompresses = false;

  /// Results of appends. They gather while a send is in flight, and leave in one frame.
  std::vector<wire::AppendResult> append_results{};
  std::uint64_t answers_ns = 0;  // when the first result that gathers was due; 0: there is none
  std::uint64_t sending_ns = 0;  // the same of the results that are being sent
  /// The reads of the frame at hand that wait for the disk, and the window that is filled for them.
  std::vector<ReadRequest> reads{};
  storage::ReadWindow::Hold window{};
  bool has_waited = false;  // a read of it may be parked
  /// When the request at hand is refused (MemberRequests); 0: none waits.
  std::uint64_t refusal_ns = 0;
  /// Its user. nullptr: this node checks no rights.
  access::Guest* guest = nullptr;
  std::uint64_t appended_ns = 0;  // for Crowd
  /// The limit for batches that its welcome named. The client sizes its frames by it.
  std::uint32_t reply_bytes_max = ~std::uint32_t{0};
  Features features = 0;                // that its hello named
  std::uint64_t next_hint_ns = 0;       // for MemberRequests::expects_names()
  std::optional<LeaseHolder> holder{};  // whose heartbeats it carries

  /// A client that names no cluster may have taken this node for one of another cluster, so it
  /// only reads. Version 1 has no such rule: its client compares the ids in the answers to its
  /// hellos, and its batches carry the id.
  [[nodiscard]] bool may_write() const { return names_cluster || version < 2; }

  /// Its hello has the features that concern a client, of which kWriters is the newest.
  [[nodiscard]] bool is_of_last_release() const {
    return has_all(features, kWriters) && !has_all(features, kGroupConfig);
  }
  /// The services of the last release cannot say that they own their groups.
  [[nodiscard]] bool may_be_any_owner() const { return is_of_last_release(); }

  [[nodiscard]] std::size_t queued_bytes() const {
    return connection.out().queued_bytes() + append_results.size() * sizeof(wire::AppendResult);
  }
};

}  // namespace sluice::serving
