#include "engine/shard/cluster/scout.h"

#include <flatbuffers/flatbuffers.h>

#include <algorithm>

#include "engine/access/node_access.h"
#include "engine/net/frames.h"
#include "engine/shard/common/units.h"
#include "wire/checksum.h"

namespace sluice::shard {

void Scout::tick() {
  constexpr std::uint64_t kPauseNsMin = 100'000'000;
  constexpr std::uint32_t kDoublingsMax = 4;
  for (auto& [address, call] : calls_) {
    if (call.done()) call.stop();
  }
  std::erase_if(calls_, [](const auto& each) { return each.second.gone(); });
  if (!is_needed()) {
    next_ns_ = rounds_ = 0;
    return;
  }
  // After most starts, the links are up a moment later.
  const std::uint64_t delay_ms = members_.has_moved() ? 0 : options_.config.election_timeout_ms;
  if (next_ns_ == 0) next_ns_ = io_.now_ns() + delay_ms * kNsPerMs;
  if (io_.now_ns() < next_ns_) return;
  next_ns_ = io_.now_ns() + (kPauseNsMin << std::min(rounds_++, kDoublingsMax));
  call_all();
}

/// With a majority, a node that has not moved is found by the others, or reads the catalogue.
bool Scout::is_needed() const {
  const Config& config = options_.config;
  if (options_.shard != ShardId(0) || (config.address.empty() && config.seeds.empty()) ||
      stopping_ || members_.has_left())
    return false;
  const auto is_up = [](const auto& link) { return link->up(); };
  return members_.has_moved() ? !std::ranges::all_of(members_.links().all(), is_up)
                              : members_.takes_part() && !members_.majority_answers();
}

void Scout::call_all() {
  std::vector<std::string> addresses = options_.config.seeds;
  for (const catalogue::Member& member : members_.catalogue()->members) {
    if (member.state == catalogue::State::kVoter) addresses.push_back(member.address);
  }
  std::erase(addresses, options_.config.address);
  const std::vector<std::byte> request = hello();
  for (const std::string& address : addresses) {
    calls_.try_emplace(address, io_, address, certificates(), request,
                       [this](const FrameView& frame) { on_answer(frame); });
  }
}

/// No node has this number of shards. So every version answers with its members, and neither logs
/// a refusal nor takes the call for a link.
std::vector<std::byte> Scout::hello() const {
  const storage::DirectoryIdentity& own = options_.identity;
  const replication::Testimony said = admission_.testimony_for(kNoNode);
  flatbuffers::FlatBufferBuilder envelope;
  const auto name = envelope.CreateString(own.cluster_name);
  const auto address = envelope.CreateString(said.address);
  const wire::DirectoryIdBytes directory(own.directory.high, own.directory.low);
  wire::HelloBuilder fields(envelope);
  fields.add_role(wire::Role::Peer);
  fields.add_cluster_name(name);
  fields.add_cluster(cluster_id_of(own.cluster_name).value());
  fields.add_cluster_identity(said.cluster_identity);
  fields.add_node_id(own.node.value());
  fields.add_directory_id(&directory);
  fields.add_version(kVersion);
  fields.add_features(kFeatures);
  fields.add_target_shards(~std::uint32_t{0});
  fields.add_address(address);
  envelope.Finish(fields.Finish());
  return net::make_frame(FrameKind::kHello, envelope);
}

/// In an open cluster, the others may have no certificates yet.
const tls::Context* Scout::certificates() const {
  const access::NodeAccess* const own = options_.access.node.get();
  if (own == nullptr || (rounds_ % 2 == 1 && own->policy()->state.mark.is_open())) return nullptr;
  return own->certificates();
}

void Scout::on_answer(const FrameView& frame) {
  if (frame.kind != FrameKind::kHelloReply) return;
  const auto envelope = envelope_as<wire::HelloReply>(frame);
  if (!envelope) return;
  const wire::HelloReply& reply = **envelope;
  const auto* const nodes = reply.member_nodes();
  const auto* const addresses = reply.member_addresses();
  const bool is_ours = reply.cluster() == cluster_id_of(options_.identity.cluster_name).value() &&
                       static_cast<Errc>(reply.code()) != Errc::kWrongCluster;
  if (!is_ours || nodes == nullptr || addresses == nullptr || nodes->size() != addresses->size())
    return;
  for (flatbuffers::uoffset_t i = 0; i < nodes->size(); ++i) {
    options_.node->addresses.note_heard(*members_.catalogue(), NodeId(nodes->Get(i)),
                                        addresses->Get(i)->string_view());
  }
}

void Scout::stop() {
  stopping_ = true;
  for (auto& [address, call] : calls_) call.stop();
}

bool Scout::gone() const {
  return std::ranges::all_of(calls_, [](const auto& each) { return each.second.gone(); });
}

}  // namespace sluice::shard
