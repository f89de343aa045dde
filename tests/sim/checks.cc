#include "tests/sim/checks.h"

#include <algorithm>

namespace sluice::sim {
namespace {

constexpr std::uint64_t kStepsPerBoundsCheck = 32;

}  // namespace

Checks::Checks(World& world, ShadowLog& shadow, Options options)
    : world_(world), shadow_(shadow), options_(options), newest_(options.groups) {}

void Checks::violated(const Node& node, GroupId group, const std::string& what) {
  world_.report(node.name() + " group " + number(group) + ": " + what);
}

Checks::Seen& Checks::seen(const Node& node, GroupId group) {
  return seen_[{node.number(), group.value()}];
}

Checks::ShardSeen& Checks::shard_seen(const Node& node, ShardId shard) {
  return shard_seen_[{node.number(), node.stream_of(shard).value()}];
}

ShardId Checks::shard_of(GroupId group, std::size_t shards) {
  return ShardId(group.value() % static_cast<std::uint32_t>(shards));
}

std::optional<Checks::Entry> Checks::batch_at(const group::Group& group, Index index) const {
  const Entry* const entry = group.index.find(index);
  if (entry == nullptr) return std::nullopt;
  if (entry->folded == 0) return *entry;
  const auto behind = batches_.upper_bound({group.id.value(), entry->term.value(), index.value()});
  SLUICE_CHECK(behind != batches_.begin());
  const auto& [key, held] = *std::prev(behind);
  return Entry{
      .first_index = Index(std::get<2>(key)),
      .header_checksum = index == entry->last_index() ? entry->header_checksum : held.checksum,
      .term = entry->term,
      .location = {.seq = {}, .epoch = {}, .size_bytes = held.size_bytes},
      .entry_count = held.entry_count,
      .moved = true};
}

void Checks::on_step(Node& node, shard::Shard& shard) {
  check_durable(node, shard);
  if (checks_durability()) durability_.on_step(node, shard);
  if (shard.admission().rollbacks() != 0 && !node.has_had_old_copy &&
      !node.machine().disk->has_lied()) {
    world_.report(node.name() + " takes its own directory for an old copy");
  }
  if (auto why = features_.on_step(node, shard, nodes_); !why.empty())
    world_.report(node.name() + " " + why);
  for (const auto& group : shard.groups().all()) check_group(node, shard, *group);
  const ShardId id(shard.groups().all().empty()
                       ? 0
                       : shard.groups().all().front()->id.value() %
                             static_cast<std::uint32_t>(node.shards().size()));
  if (!shard.groups().all().empty()) check_cut_files(node, shard, id);
  if (++shard_seen(node, id).steps % kStepsPerBoundsCheck == 0) check_bounds(node, shard);
}

void Checks::set_back(const Node& node) {
  for (auto& [key, was] : seen_) {
    if (key.first == node.number()) was = {};
  }
  for (auto& [key, was] : shard_seen_) {
    if (key.first == node.number()) was = {};
  }
  std::erase_if(met_, [&](const auto& met) { return std::get<0>(met) == node.number(); });
}

void Checks::roll_back(const Node& node) {
  const auto before = seen_;
  set_back(node);
  for (const auto& [key, old] : before) {
    const GroupId group(key.second);
    if (key.first != node.number() || is_passing(group)) continue;
    Seen& was = seen_[key];
    was.acknowledged = old.acknowledged;
    was.acknowledged.on_loss();
    was.rolled_back_from =
        std::max(old.rolled_back_from, std::min(old.promise_index, shadow_.last_index(group)));
  }
}

void Checks::on_gone(Node& node) {
  durability_.on_gone(node);
  for (auto& [key, was] : shard_seen_) {
    if (key.first == node.number()) was.verified = ChunkSeq{};  // numbers go on, marks stay true
  }
}

bool Checks::is_known_to_all(const Node& node) const {
  for (const Node* other : nodes_) {
    std::set<std::uint32_t> shards;
    for (const auto& [by, whom, group] : met_) {
      if (by == other->number() && whom == node.number())
        shards.insert(group % other->shard_count());
    }
    if (other != &node && shards.size() < std::min(other->shard_count(), options_.groups))
      return false;
  }
  return true;
}

void Checks::check_group(Node& node, shard::Shard& shard, const group::Group& group) {
  Seen& was = seen(node, group.id);
  if (is_passing(group.id)) return;
  check_copy(node, shard, group, was);
  check_terms(node, group, was);
  check_rejoin(node, group, was);
  const Index log_end_before = was.last_index;
  const auto& state = group.raft.hard_state();
  if (!group.hard_state_due && (was.state != state || was.state_seq == ChunkSeq{})) {
    was.state = state;
    was.state_seq = group.hard_state_at.seq;
  }
  if (group.index.last_checksum() != was.last_checksum ||
      group.index.last_index() != was.last_index) {
    check_new_batches(node, group, was);
  }
  // on_tick() passes by the groups that it has not in its list.
  const bool waits_idly =
      group.tier == group::Tier::kIdle &&
      (group.news_seen != shard.groups().activity().news() || group.raft.depends_on_others());
  if (!group.raft.at_rest() && !group.awake && !group.dirty && !waits_idly) {
    violated(node, group.id, "needs the time, and gets none");
  }
  check_leader(node, shard, group, was);
  check_transfer(node, group, was, log_end_before);
  if (group.raft.commit_index() != was.commit) check_commit(node, group, was, log_end_before);
  check_first(node, group);
  check_counts(node, group);
  check_config(node, group);
}

/// Replicas that have applied all that is committed have the same properties. One that lags can
/// have newer ones than its entries, from the start of its log.
void Checks::check_config(Node& node, const group::Group& group) {
  const Index last = group.index.last_index();
  if (group.deleted || !group.pending_trims.empty() || group.raft.commit_index() != last ||
      shadow_.last_index(group.id) != last) {
    return;
  }
  auto& [checksum, config] = configs_[group.id.value()];
  if (std::exchange(checksum, group.index.last_checksum()) != group.index.last_checksum())
    config = group.config;
  if (config != group.config)
    violated(node, group.id, "has other properties than another replica at index " + number(last));
}

/// A node that has the committed count mark, or a later start, agrees on each committed entry.
void Checks::check_counts(Node& node, const group::Group& group) {
  const Index mark = shadow_.count_mark(group.id);
  const Index first = group.index.first_index(), end = group.raft.commit_index().next();
  if (mark == Index{} || end <= mark) return;
  if (!group.counts.is_counted()) return violated(node, group.id, "has lost its count mark");
  // The index between them changes with the time, so many are looked at.
  for (const Index index : {first, first + world_.now() % (end - first + 1), end}) {
    const std::uint64_t count = group.counts.before(index);
    const bool is_data = index < end && shadow_.count_before(group.id, index.next()) != count;
    if (shadow_.count_before(group.id, index) == count &&
        (!is_data || group.counts.index_of(count) == index)) {
      continue;
    }
    return violated(node, group.id,
                    "has the wrong count " + std::to_string(count) + " at index " + number(index));
  }
}

void Checks::check_terms(Node& node, const group::Group& group, Seen& was) {
  const Term term = group.raft.term();
  if (term < was.term) {
    violated(node, group.id, "term went back from " + number(was.term) + " to " + number(term));
  }
  was.term = term;
  was.durable_term = group.raft.durable_hard_state().term;
}

/// A node that has lost its end comes back in a term in which it cannot vote twice.
void Checks::check_rejoin(Node& node, const group::Group& group, Seen& was) {
  if (!was.awaits_term || group.raft.awaits_term_bound()) return;
  was.awaits_term = false;
  const Term term = group.raft.term();
  if (term < was.spoken_term) {
    violated(node, group.id,
             "follows again in term " + number(term) + " but has spoken in term " +
                 number(was.spoken_term) + " (S3)");
  }
  if (was.votes.contains(term.value()) && group.raft.hard_state().vote == kNoNode) {
    violated(node, group.id, "has its vote of term " + number(term) + " free again (S3)");
  }
}

void Checks::check_new_batches(Node& node, const group::Group& group, Seen& was) {
  const auto& index = group.index;
  if (index.last_index() != group.raft.log().last_index()) {
    violated(node, group.id,
             "Raft's view ends at " + number(group.raft.log().last_index()) + ", the index at " +
                 number(index.last_index()));
  }
  // By the chain of checksums: from the end back to a batch that was seen before.
  for (std::size_t i = index.batch_count(); i > 0; --i) {
    const Entry entry = *batch_at(group, index.batch(i - 1).last_index());
    const auto [at, fresh] = batches_.try_emplace(
        {group.id.value(), entry.term.value(), entry.first_index.value()},
        Held{entry.header_checksum, world_.now(), entry.entry_count, entry.location.size_bytes});
    if (at->second.checksum != entry.header_checksum) {
      violated(node, group.id,
               "two batches at index " + number(entry.first_index) + " of term " +
                   number(entry.term) + " differ (log matching)");
    }
    if (!fresh) break;
  }
  if (!node.replaced) take_back_promise(node, group, was);
  was.last_checksum = index.last_checksum();
  was.last_index = index.last_index();
}

/// Entries are given up only by a request that a leader put into its log, and only committed ones.
void Checks::check_first(Node& node, const group::Group& group) {
  Index& asked = trimmed_[group.id.value()];
  for (const group::PendingTrim& trim : group.pending_trims) {
    if (trim.first != group::kWholeLog) asked = std::max(asked, trim.first);
    check_expiry(node, group, trim);
    if (trim.first != group::kWholeLog) keep_uncommitted(node, group, trim.first);
  }
  const Index first = group.index.first_index();
  const Index allowed = std::max(shadow_.first_allowed(group.id),
                                 std::min(asked, shadow_.last_index(group.id).next()));
  if (first <= allowed) return;
  violated(node, group.id,
           "gave up its log below " + number(first) + "; the trims allow " + number(allowed));
}

/// A new leader beside a full follower takes a trim of entries that nobody has committed. It may
/// commit them and give them up in one step, and the shadow log needs their bytes then.
void Checks::keep_uncommitted(Node& node, const group::Group& group, Index below) {
  const Index from = shadow_.last_index(group.id).next();
  if (from >= below || from < group.index.first_index()) return;
  auto& kept = seen(node, group.id).before_trim;
  for (auto entry = batch_at(group, from); entry && entry->first_index < below;
       entry = batch_at(group, entry->last_index().next())) {
    auto& bytes = kept[entry->first_index];
    if (bytes.empty() || BatchView::trusted(bytes).header_checksum() != entry->header_checksum)
      bytes = bytes_of(group.id, *entry);
  }
}

/// What no client gave up goes by the retention alone: too old, or with enough behind it. One wrong
/// clock changes nothing about that.
void Checks::check_expiry(Node& node, const group::Group& group, const group::PendingTrim& trim) {
  const bool first_seen =
      judged_.insert({group.id.value(), trim.index.value(), trim.first.value()}).second;
  if (!first_seen || trim.config || trim.first == group::kWholeLog) return;
  if (shadow_.is_expected_trim(group.id, trim.first)) return;
  const ShadowLog::Batch* youngest = shadow_.find(group.id, trim.first.prev());
  while (youngest != nullptr && !youngest->data) {
    youngest = shadow_.find(group.id, youngest->first.prev());
  }
  if (shadow_.last_index(group.id) < trim.first.prev()) {
    return violated(node, group.id, "trims by itself what is not committed");
  }
  // The last no-ops and trims of an unused group go, too.
  if (youngest == nullptr || youngest->last() < group.index.first_index()) return;
  std::uint64_t bytes_behind = 0;
  for (auto entry = batch_at(group, group.index.last_index());
       entry && entry->first_index >= trim.first;
       entry = batch_at(group, entry->first_index.prev())) {
    bytes_behind += entry->location.size_bytes;
  }
  const auto held =
      batches_.at({group.id.value(), youngest->term.value(), youngest->first.value()});
  const Time age = world_.now() - held.since;
  constexpr Time kDrift = 100 * kMs;  // of the nodes' clocks
  const Retention& rule = options_.retention;
  const bool too_old = rule.age_ns != Retention::kAll && age + kDrift >= rule.age_ns;
  const bool too_much = rule.bytes != Retention::kAll && bytes_behind >= rule.bytes;
  if (too_old || too_much) return;
  violated(node, group.id,
           "trims by itself to " + number(trim.first) + ", although an entry is " +
               std::to_string(age / kMs) + " ms old and has " + std::to_string(bytes_behind) +
               " bytes behind it");
}

/// What a newer leader made it truncate is no longer promised; what is committed always is.
void Checks::take_back_promise(Node& node, const group::Group& group, Seen& was) {
  const auto here = batch_at(group, was.promise_index);
  if (was.promise_index == Index{} || was.promise_index < group.index.first_index()) return;
  if (here && here->header_checksum == was.promise_checksum) return;
  const auto* promised = shadow_.find(group.id, was.promise_index);
  // A node that is in an older term than the one it was committed in may lose it: its leader was
  // elected before, without it, and the leader that committed it counted others, in its own term
  // (Raft §5.4.2).
  if (promised != nullptr && promised->checksum == was.promise_checksum &&
      group.raft.term() >= promised->committed_in) {
    violated(node, group.id,
             "dropped index " + number(was.promise_index) +
                 ", which it has acknowledged and which is committed (S5)");
  }
  // From here on what is committed and has stayed. (What is committed where it held other entries
  // is promised when it has acknowledged that.)
  Index kept = std::min(group.index.last_index(), shadow_.last_index(group.id));
  kept = std::min(kept, was.promise_index);
  const ChunkSeq promised_by = was.promise_seq;
  was.promise_index = Index{};
  while (kept >= group.index.first_index()) {
    const auto held = batch_at(group, kept);
    const auto* committed = shadow_.find(group.id, kept);
    if (!held || committed == nullptr) return;
    // In a later chunk it came with this very change, and may be on its way to the disk yet.
    if (held->header_checksum == committed->checksum &&
        (held->moved || held->location.seq <= promised_by)) {
      was.promise_index = held->last_index();
      was.promise_checksum = held->header_checksum;
      was.promise_seq = held->location.seq;
      return;
    }
    kept = std::min(held->first_index, committed->first).prev();
  }
}

void Checks::promise(Seen& was, Index index, Term term, const segments::GroupIndex::Entry& entry) {
  was.promise_term = std::max(was.promise_term, term);
  if (index <= was.promise_index) return;
  was.promise_index = index;
  was.promise_checksum = entry.header_checksum;
  was.promise_seq = entry.location.seq;
}

void Checks::check_leader(Node& node, shard::Shard& shard, const group::Group& group, Seen& was) {
  const bool leads = group.raft.role() == raft::Role::kLeader;
  if (!leads) {
    was.led = false;
    return;
  }
  const Term term = group.raft.term();
  Leadership& newest = newest_[group.id.value()];
  if (was.led && newest.node == &node && newest.term == term) return;
  if (!was.led) {
    was.uncommitted_when_elected = group.raft.uncommitted_bytes();
    const auto [at, fresh] = leaders_.try_emplace({group.id.value(), term.value()}, node.number());
    if (fresh) {
      ++elections_;
      if (on_election) on_election(group.id, node);
      world_.trace(node.name(), "leads group " + number(group.id) + " in term " + number(term));
    }
    if (at->second != node.number()) {
      violated(node, group.id, "is the second leader of term " + number(term) + " (S2)");
    }
    record_vote(node, group.id, term, node.id());
    if (const auto problem = members_.on_elected(group, node.id()); !problem.empty()) {
      violated(node, group.id, problem);
    }
    was.spoken_term = std::max(was.spoken_term, term);
    const bool durable =
        was.state == group.raft.hard_state() && was.state_seq <= shard.commit().log().durable_seq();
    if (options_.nodes > 1 && !durable) {
      violated(node, group.id, "leads term " + number(term) + " before its own vote is durable");
    }
    // Leader completeness (Raft §5.4.3).
    if (const auto* committed = shadow_.last(group.id)) {
      const auto here = batch_at(group, committed->last());
      const bool trimmed = group.index.first_index() > committed->last();
      if (!trimmed && (!here || here->header_checksum != committed->checksum) &&
          term >= committed->term) {
        violated(node, group.id,
                 "leads term " + number(term) + " without the committed entry " +
                     number(committed->last()) + " (S4)");
      }
    }
  }
  was.led = true;
  if (term > newest.term) newest = {term, &node};
}

/// While its leadership moves, a leader takes no entries: its successor would lack them
/// (dissertation §3.10).
void Checks::check_transfer(Node& node, const group::Group& group, Seen& was,
                            Index log_end_before) {
  const NodeId to = group.raft.transfer_to();
  // One transfer may have ended and another one to the same node begun since the last look.
  const bool same = to == was.transfer_to && group.raft.transfer_ticks() >= was.transfer_ticks;
  was.transfer_to = to;
  was.transfer_ticks = group.raft.transfer_ticks();
  if (to != kNoNode && same && group.index.last_index() > log_end_before) {
    violated(node, group.id,
             "takes entries up to " + number(group.index.last_index()) +
                 " while its leadership moves to node " + std::to_string(to.value()));
  }
}

void Checks::check_commit(Node& node, const group::Group& group, Seen& was, Index log_end_before) {
  const Index commit = group.raft.commit_index();
  if (commit < was.commit) {
    violated(node, group.id,
             "commit index went back from " + number(was.commit) + " to " + number(commit));
    return;
  }
  if (commit > group.index.last_index()) {
    violated(node, group.id, "commit index " + number(commit) + " is beyond its log (S8)");
    return;
  }
  // Raft §5.4.2: by counting copies a leader commits only what is of its own term.
  if (was.led && group.raft.role() == raft::Role::kLeader &&
      group.raft.log().term_at(commit) != group.raft.term()) {
    violated(node, group.id,
             "leads term " + number(group.raft.term()) + " and committed up to " + number(commit) +
                 ", an entry of an older term (S1)");
  }
  // The majority is checked for the trim, which follows them in the chain of checksums.
  for (const auto& [first, bytes] : was.before_trim) {
    if (first == shadow_.last_index(group.id).next() && first < group.index.first_index() &&
        !bytes.empty()) {
      shadow_.append(group.id, BatchView::trusted(bytes), group.raft.term(), node.name());
      members_.on_trimmed_at_once(BatchView::trusted(bytes));
    }
  }
  was.before_trim.erase(was.before_trim.begin(), was.before_trim.upper_bound(commit));
  const Index from = std::max(was.commit.next(), group.index.first_index());
  for (auto entry = batch_at(group, from); entry && entry->first_index <= commit;
       entry = batch_at(group, entry->last_index().next())) {
    const auto* known = shadow_.find(group.id, entry->first_index);
    if (known != nullptr) {
      if (known->first != entry->first_index || known->checksum != entry->header_checksum) {
        violated(node, group.id,
                 "committed another entry at " + number(entry->first_index) +
                     " than was committed before");
      }
      continue;
    }
    if (entry->first_index != shadow_.last_index(group.id).next()) {
      violated(node, group.id,
               "committed " + number(entry->first_index) +
                   ", and the entries before it nobody committed");
      return;
    }
    if (options_.fsync_always) check_quorum(node, group, *entry, log_end_before);
    const auto bytes = bytes_of(group.id, *entry);
    if (bytes.empty()) {
      violated(node, group.id,
               "committed " + number(entry->first_index) +
                   ", whose bytes no node has in memory or on disk");
      return;
    }
    shadow_.append(group.id, BatchView::trusted(bytes), group.raft.term(), node.name());
  }
  was.commit = commit;
  if (const auto problem = members_.on_commit_index(group); !problem.empty()) {
    violated(node, group.id, problem);
  }
  const auto last = batch_at(group, commit);
  const ShardId own = shard_of(group.id, node.shards().size());
  // A batch that moved stays at its old place until the new one is durable.
  if (last && (last->moved || last->location.seq <= shard_seen(node, own).verified)) {
    promise(was, commit, group.raft.term(), *last);
  }
}

void Checks::check_bounds(Node& node, shard::Shard& shard) {
  if (!shard.commit().obstacles().damage().empty() && !node.machine().disk->has_failed()) {
    world_.report(node.name() + " finds damage, though its disk is sound");
  }
  const Config& config = node.config();
  const std::size_t chunk = config.batch_bytes_max + std::size_t{4} * segments::kBlockBytes;
  const std::size_t tail_max = std::max<std::size_t>(config.tail_bytes, 9 * chunk);
  if (shard.commit().tail().bytes_used() > tail_max) {
    world_.report(node.name() + ": " + std::to_string(shard.commit().tail().bytes_used()) +
                  " bytes of chunks in memory (S43)");
  }
  for (const auto& group : shard.groups().all()) {
    // One batch may exceed it, and each new leader adds its no-op.
    const Seen& was = seen(node, group->id);
    const std::uint64_t uncommitted_max =
        std::max(config.uncommitted_bytes_max, was.uncommitted_when_elected) +
        config.batch_bytes_max + 4096;
    if (was.led && group->raft.uncommitted_bytes() > uncommitted_max) {
      violated(node, group->id,
               std::to_string(group->raft.uncommitted_bytes()) + " uncommitted bytes (S52)");
    }
  }
  // What is queued for one connection: the bound, and what one more reply or frame may add to it.
  const std::size_t frame = config.batch_bytes_max + (std::size_t{2} << 20);
  const std::size_t queue_max =
      4 * std::max<std::size_t>(config.send_queue_bytes_max, 2 * frame) + 2 * frame;
  for (const auto& inbound : shard.inbounds()) {
    if (inbound && inbound->queued_bytes() > queue_max) {
      world_.report(node.name() + ": " + std::to_string(inbound->queued_bytes()) +
                    " bytes queued for one connection (S43)");
    }
  }
}

}  // namespace sluice::sim
