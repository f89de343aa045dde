// The way of commands and wishes from a replica to the leader of its group, on this node or on
// another one. The leader does not answer: the replica sees in the log what has arrived, and sends
// the rest again.
#pragma once

#include <cstddef>
#include <span>

#include "engine/state/context.h"
#include "wire/states.h"

namespace sluice::state {

class ToLeader {
 public:
  explicit ToLeader(Context& context) : context_(context) {}

  /// False: the batch has not left; try again later. It may be sealed in place.
  [[nodiscard]] bool send(group::Group& group, std::span<std::byte> batch);
  void send(group::Group& group, wire::WishKind kind, Index index);

  /// The leader's side, for what another node has sent.
  [[nodiscard]] net::Connection::Taken take(std::span<std::byte> bytes);
  void take(const wire::Wish& wish);

 private:
  /// Returns the group if this node can append to it now.
  [[nodiscard]] group::Group* led(GroupId id);

  Context& context_;
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::state
