#include "engine/upkeep/context.h"

#include "wire/repair.h"

namespace sluice::upkeep {
namespace {

/// A shard also dials removed nodes only to hear whether they lead placed groups.
bool takes_part(const Context& context, NodeId peer) {
  return !context.members().was_removed(peer) ||
         std::ranges::any_of(context.groups.all(), [peer](const auto& group) {
           return !group->is_hidden && group->raft.configuration().configuration.has_member(peer);
         });
}

}  // namespace

bool Context::send(NodeId to, const Message& message) const {
  for (const auto& link : links()) {
    if (link->peer() != to || link->lane() != message.lane || !link->up()) continue;
    flatbuffers::FlatBufferBuilder envelope;
    const auto items = message.items.empty() ? 0
                                             : envelope.CreateVectorOfStructs(message.items.data(),
                                                                              message.items.size());
    std::vector<std::uint32_t> others;
    const bool names_nodes = message.topic == wire::RepairTopic::Terms && message.is_answer;
    for (const auto& each : links()) {
      if (names_nodes && each->is_first() && takes_part(*this, each->peer()))
        others.push_back(each->peer().value());
    }
    const auto nodes = names_nodes ? envelope.CreateVector(others) : 0;
    const auto copies = message.copies.empty()
                            ? 0
                            : envelope.CreateVector(message.copies.data(), message.copies.size());
    envelope.Finish(wire::CreatePeerRepair(
        envelope, message.number, message.topic, message.is_answer, items, message.terms_lost,
        message.members_revision, nodes, copies, message.in_pages, message.from_group.value(),
        message.next_group.value()));
    return link->queue_frame(FrameKind::kPeerRepair, envelope, message.batches);
  }
  return false;
}

}  // namespace sluice::upkeep
