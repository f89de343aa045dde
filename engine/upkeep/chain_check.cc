#include "engine/upkeep/chain_check.h"

#include <algorithm>
#include <string>
#include <tuple>

namespace sluice::upkeep {
namespace {

constexpr std::uint64_t kFirstRoundNs = 5 * kSecondNs, kChainPauseNsMax = 600 * kSecondNs;
constexpr std::uint64_t kChainAnswerNsMax = 5 * kSecondNs;
constexpr std::uint32_t kProbeTriesMax = 8;

}  // namespace

ChainCheck::ChainCheck(Context& context)
    : context_(context), next_ns_(context.io.now_ns() + kFirstRoundNs) {}

wire::RepairItem ChainCheck::look_up(GroupId id, Index index) const {
  wire::RepairItem item(index.value(), 0, id.value(), wire::Finding::Later, 0, 0);
  const group::Group* const group = context_.groups.find(id);
  if (group == nullptr || index < group->index.first_index()) {
    item.mutate_finding(wire::Finding::Lacked);
  } else if (index <= group->raft.commit_index()) {
    const auto& entry = *group->index.find(index);
    if (entry.folded != 0 && entry.last_index() != index) {
      context_.commit.obstacles().want_unfolded(id, entry);
    } else {
      item.mutate_checksum(entry.header_checksum);
      item.mutate_finding(wire::Finding::Found);
    }
  }
  return item;
}

void ChainCheck::on_question(NodeId from, const Message& question) {
  std::vector<wire::RepairItem> items;
  for (const wire::RepairItem& item : question.items) {
    items.push_back(look_up(GroupId(item.group()), Index(item.index())));
  }
  context_.send(from, {.number = question.number,
                       .topic = wire::RepairTopic::Checksums,
                       .is_answer = true,
                       .items = items,
                       .lane = question.lane});
}

void ChainCheck::tick() {
  const std::uint64_t now_ns = context_.io.now_ns();
  if (context_.config.scrub_period_ns == 0 || now_ns < next_ns_) return;
  if (std::exchange(asked_count_, 0) != 0) probes_.clear();  // no answer came
  if (probes_.empty() && !choose_peer()) {
    next_ns_ = now_ns + std::min(context_.config.scrub_period_ns, kChainPauseNsMax);
    return;
  }
  if (probes_.empty()) return;
  std::vector<wire::RepairItem> items;
  asked_count_ = std::min(probes_.size(), wire::kRepairItemsMax);
  for (const Probe& probe : std::span(probes_).last(asked_count_)) {
    items.emplace_back(probe.asked.value(), 0, probe.group.value(), wire::Finding::Asked, 0, 0);
  }
  if (context_.send(peer_, {.number = ++number_,
                            .topic = wire::RepairTopic::Checksums,
                            .items = items,
                            .lane = lane_})) {
    next_ns_ = now_ns + kChainAnswerNsMax;
  }
}

/// False: the round has ended.
bool ChainCheck::choose_peer() {
  const std::pair before(std::exchange(peer_, kNoNode), lane_);
  for (const auto& link : context_.links()) {
    const std::pair way(link->peer(), link->lane());
    const bool is_next = way > before && (peer_ == kNoNode || way < std::pair(peer_, lane_));
    if (is_next && link->up()) std::tie(peer_, lane_) = way;
  }
  if (peer_ == kNoNode) {
    std::erase_if(differences_, [this](const auto& each) {
      return context_.groups.find(each.first.first) == nullptr ||
             context_.members().was_removed(each.first.second);
    });
    return false;
  }
  for (const auto& group : context_.groups.all()) {
    const Index trimmed = group->index.start().prev_index, committed = group->raft.commit_index();
    if (committed <= trimmed || !lane_.carries(group->id)) continue;
    const raft::Configuration& members = group->raft.configuration().configuration;
    if (members.is_placed() && !members.has_member(peer_)) continue;
    probes_.push_back({.group = group->id, .equal_to = trimmed, .asked = committed});
  }
  return true;
}

void ChainCheck::on_answer(NodeId from, const Message& answer) {
  if (from != peer_ || answer.number != number_ || answer.items.size() != asked_count_) return;
  const std::size_t first = probes_.size() - std::exchange(asked_count_, 0);
  std::size_t kept = first;
  for (std::size_t i = first; i < probes_.size(); ++i) {
    if (take(probes_[i], answer.items[i - first])) probes_[kept++] = probes_[i];
  }
  // A follower learns of a commit with the next heartbeat.
  const bool waits = kept > first && probes_[kept - 1].tries > 0;
  next_ns_ = context_.io.now_ns() + (waits ? context_.config.heartbeat_ms * kMillisecondNs : 0);
  probes_.erase(probes_.begin() + static_cast<std::ptrdiff_t>(kept), probes_.end());
}

bool ChainCheck::take(Probe& probe, const wire::RepairItem& theirs) {
  const wire::RepairItem own = look_up(probe.group, probe.asked);
  if (own.finding() == wire::Finding::Later || theirs.finding() == wire::Finding::Later) {
    return ++probe.tries < kProbeTriesMax;
  }
  probe.tries = 0;
  const bool compared =
      own.finding() == wire::Finding::Found && theirs.finding() == wire::Finding::Found;
  (compared && own.checksum() != theirs.checksum() ? probe.differs_at : probe.equal_to) =
      probe.asked;
  if (probe.differs_at == Index{}) {
    if (compared) differences_.erase({probe.group, peer_});
    return false;
  }
  if (probe.differs_at > probe.equal_to.next()) {
    probe.asked = probe.equal_to + (probe.differs_at - probe.equal_to) / 2;
    return true;
  }
  if (!differences_.insert_or_assign({probe.group, peer_}, probe.differs_at).second) return false;
  Notice notice(Notice::Level::kError, "logs_differ",
                "node " + std::to_string(peer_.value()) +
                    " has other committed entries than this node, from index " +
                    std::to_string(probe.differs_at.value()) +
                    " on; replace the node that differs from the others (sluice member replace)");
  notice.groups = std::to_string(probe.group.value());
  notice.numbers = {{"peer", peer_.value()}, {"index", probe.differs_at.value()}};
  context_.tell(std::move(notice));
  return false;
}

void ChainCheck::read(Figures& figures) const {
  for (const auto& [key, index] : differences_) {
    const auto& named = figures.values(Figure::kDiffersFrom);
    if (named.size() < kLargestGroups && !named.contains(key.first.value())) {
      figures.add(Figure::kDiffersFrom, index.value(), key.first.value());
    }
  }
}

}  // namespace sluice::upkeep
