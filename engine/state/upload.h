// Answers requests for pieces of snapshots, from other nodes and from clients, one after the other.
#pragma once

#include <cstdint>
#include <optional>

#include "engine/serving/client_ref.h"
#include "engine/state/group_snapshots.h"
#include "wire/ring.h"

namespace sluice::state {

class Upload {
 public:
  /// A node, or else a client.
  struct Asker {
    NodeId node{};
    serving::ClientRef client{};
  };

  Upload(Context& context, AllSnapshots& all) : context_(context), all_(all) {}

  /// False: the frame is nonsense.
  [[nodiscard]] bool on_request(const Asker& from, const FrameView& frame);
  [[nodiscard]] bool gone() const { return task_.done(); }

 private:
  struct Request {
    Asker from{};
    GroupId group{};
    std::uint64_t id = 0;
    std::uint64_t offset = 0;
    segments::Snapshot snapshot{};
  };

  [[nodiscard]] Result<segments::Snapshot> find(GroupId id, Index index, std::uint64_t checksum);
  [[nodiscard]] Errc code_for_missing(const Request& request) const;
  void keep(const segments::Snapshot& snapshot, const Asker& asker, std::uint64_t ns);
  Task answer_all();
  void reply(const Request& request, Errc code);

  Context& context_;
  AllSnapshots& all_;
  Ring<Request> requests_;
  std::optional<SnapshotInput> input_;  // of the last request
  Task task_;
};

}  // namespace sluice::state
