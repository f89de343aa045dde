#include "engine/shard/cluster/upgrade.h"

#include <cstring>
#include <utility>
#include <vector>

#include "engine/net/frames.h"
#include "wire/check.h"

namespace sluice::shard {

Upgrade::Upgrade(io::Io& io, const ShardOptions& options, const Members& members,
                 replication::PeerDirectories& directories, replication::PeerSessions& sessions,
                 Reporter& reporter)
    : io_(io),
      options_(options),
      members_(members),
      directories_(directories),
      sessions_(sessions),
      reporter_(reporter),
      record_{.identity = options.identity, .counter = options.identity_counter},
      file_(io, options.config.data_dir, [this](std::int32_t result) { on_written(result); }) {
  SLUICE_CHECK(is_active(kFloor));  // storage::open_directory() has raised the directory
  directories_.require(members.features().active);
}

std::string Upgrade::begin() {
  if (is_active(kFeatures)) return {};
  for (const auto& link : members_.links().all()) {
    const std::string name = "node " + std::to_string(link->peer().value());
    if (!link->up()) return name + " cannot be reached: start it, or remove it";
    if (!has_all(directories_.features_of(link->peer()), kFeatures)) {
      return name + " runs an older program: replace it first";
    }
  }
  begun_ = kFeatures;
  return {};
}

void Upgrade::tick() {
  if (members_.features().active != directories_.required()) refuse_older_peers();
  if (!takes_steps()) return;
  step();
  tell_peers();
}

void Upgrade::stop() {
  // Only the process that saw the founding activates the features without being asked.
  if (takes_steps()) step();
  stopping_ = true;
}

bool Upgrade::takes_steps() const {
  return options_.shard == ShardId(0) && !stopping_ && members_.takes_part();
}

void Upgrade::step() {
  if (members_.began_here() && options_.founds_with_features && founds_with_ != kFeatures) {
    founds_with_ = kFeatures;
    ++news_;
  }
  if (is_active(kFeatures)) return;
  if (file_.busy() || io_.now_ns() < next_write_ns_) return;
  if (const FeatureState next = next_state(); next != members_.features()) write(next);
}

FeatureState Upgrade::next_state() const {
  FeatureState next = members_.features();
  Features all_found_with = founds_with_, all_raised = kFeatures;
  const auto news_of = [this](NodeId node) {
    const auto found = heard_.find(node);
    return found == heard_.end() ? wire::FeatureNews() : found->second;
  };
  // Removed founders count too: their removal must not begin an upgrade that nobody asked for.
  for (const NodeId founder : members_.catalogue()->founders) {
    if (founder != options_.identity.node) all_found_with &= news_of(founder).founds_with();
  }
  const auto count = [&](NodeId node) {
    const wire::FeatureNews news = news_of(node);
    all_found_with &= news.founds_with();
    all_raised &= news.raised();
    next.raised |= (news.raised() | news.active()) & kFeatures;
    next.active |= news.active() & kFeatures;
  };
  // A new member may have no link yet. A removed one has a link while a group needs it.
  for (const catalogue::Member& member : members_.catalogue()->members) {
    if (member.node != options_.identity.node && member.state != catalogue::State::kRemoved)
      count(member.node);
  }
  for (const auto& link : members_.links().all()) count(link->peer());
  next.raised |= begun_ | all_found_with;
  next.active |= next.raised & all_raised;
  return next;
}

void Upgrade::write(FeatureState state) {
  SLUICE_CHECK(options_.shard == ShardId(0));
  SLUICE_CHECK(has_all(state.raised, members_.features().raised));
  SLUICE_CHECK(has_all(state.active, members_.features().active));
  record_.features = state;
  ++record_.counter;
  writes_first_copy_ = true;
  write_copy("identity.a");
}

void Upgrade::write_copy(const char* name) {
  std::vector<std::byte> block(storage::kIdentityBytes);
  storage::encode_node_record(record_, block);
  file_.write(name, std::move(block));
}

void Upgrade::on_written(std::int32_t result) {
  if (result < 0) {
    constexpr std::uint64_t kRetryNs = 1'000'000'000;
    if (std::exchange(next_write_ns_, io_.now_ns() + kRetryNs) != 0) return;
    return reporter_.tell_now(
        {Notice::Level::kWarning, "upgrade",
         std::string("cannot store the new formats in the data directory, and goes on trying: ") +
             std::strerror(-result)});
  }
  // With one old copy, an older program would start, and cut what it does not know.
  if (std::exchange(writes_first_copy_, false)) return write_copy("identity.b");
  const bool activates = !is_active(record_.features.active);
  options_.node->raised_features = record_.features.raised;
  options_.node->active_features = record_.features.active;
  ++news_;
  if (activates && founds_with_ == 0) {
    reporter_.tell_now(
        {Notice::Level::kInfo, "upgrade",
         "version 3 of the formats is active: older programs can no longer run this node"});
  }
}

void Upgrade::tell_peers() {
  for (const auto& link : members_.links().all()) {
    replication::PeerSession* const to = sessions_.session_of(link->peer(), GroupId(0));
    if (to == nullptr || std::exchange(to->features_told, news_) == news_) continue;
    const FeatureState state = members_.features();
    const wire::FeatureNews news(state.raised, state.active, founds_with_);
    flatbuffers::FlatBufferBuilder envelope;
    wire::PeerMessagesBuilder messages(envelope);
    messages.add_features(&news);
    envelope.Finish(messages.Finish());
    net::stage_frame(to->connection.out(), FrameKind::kPeerMessages, envelope, 0);
  }
}

/// An older program can have joined at a node that had not heard of the upgrade yet.
void Upgrade::refuse_older_peers() {
  directories_.require(members_.features().active);
  for (const auto& link : members_.links().all()) {
    if (has_all(directories_.features_of(link->peer()), directories_.required())) continue;
    link->dial_anew();
    if (auto* const session = sessions_.session_of(link->peer(), link->lane().first_group()))
      session->connection.close();
  }
}

}  // namespace sluice::shard
