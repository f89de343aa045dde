#include "engine/upkeep/context.h"

#include "wire/feature_set.h"
#include "wire/repair.h"

namespace sluice::upkeep {

bool Context::can_ask(const replication::PeerLink& link) const {
  return link.up() && has_all(peers.features_of(link.peer()), kRepair);
}

bool Context::send(NodeId to, const Message& message) const {
  for (const auto& link : links()) {
    if (link->peer() != to || link->lane() != message.lane || !can_ask(*link)) continue;
    flatbuffers::FlatBufferBuilder envelope;
    const auto items = message.items.empty() ? 0
                                             : envelope.CreateVectorOfStructs(message.items.data(),
                                                                              message.items.size());
    std::vector<std::uint32_t> others;
    for (const auto& each : links()) {
      if (each->is_first()) others.push_back(each->peer().value());
    }
    const bool names_nodes = message.topic == wire::RepairTopic::Terms && message.is_answer;
    const auto nodes = names_nodes ? envelope.CreateVector(others) : 0;
    envelope.Finish(wire::CreatePeerRepair(envelope, message.number, message.topic,
                                           message.is_answer, items, message.terms_lost,
                                           message.members_revision, nodes));
    return link->queue_frame(FrameKind::kPeerRepair, envelope, message.batches);
  }
  return false;
}

}  // namespace sluice::upkeep
