// A node without peers, on a real disk: its groups elect themselves and commit what they wrote. For
// tests of what stands on groups.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "segments/batch_search.h"
#include "tests/storage/stream_on_disk.h"
#include "wire/batch.h"

namespace sluice::group {

class LoneNode {
 public:
  static constexpr ClusterId kCluster{7};  // as StreamOnDisk::options() has it
  static constexpr std::uint32_t kChunkBytesMax = 64u << 10;

  LoneNode() { start(); }
  explicit LoneNode(std::unique_ptr<io::Io> io) : stream_(std::move(io)) { start(); }

  /// A new process. What the one before wrote is on the disk, and not in the tail.
  void start() {
    groups_.reset();
    auto found = stream_.start(storage::StreamOnDisk::options(8u << 20, kChunkBytesMax));
    stream_.write_mark();
    groups_ = std::make_unique<Groups>(stream_.io(), ShardId(0), 1, stream_.commit());
    groups_->watch_features(features_);
    RecoveredGroup state(16);
    if (!found.groups.empty()) state = std::move(found.groups.begin()->second);
    auto log = state.log_view();
    add({NodeId(1)}, state.hard_state, std::move(log), std::move(state.index),
        std::move(state.producers));
    group().pending_trims = std::move(state.pending_trims);
    group().config = state.config;
  }
  void add(std::vector<NodeId> voters, raft::HardState hard_state = {},
           raft::LogView log = raft::LogView{}, segments::GroupIndex index = segments::GroupIndex{},
           ProducerTable producers = ProducerTable(16)) {
    const GroupId id(static_cast<std::uint32_t>(groups_->all().size()));
    groups_->add(std::make_unique<Group>(
        id, raft::Options{.self = NodeId(1), .voters = std::move(voters)}, hard_state,
        std::move(log), std::move(index), std::move(producers)));
  }

  void activate(Features features) { features_ = features; }

  [[nodiscard]] io::Io& io() { return stream_.io(); }
  [[nodiscard]] const std::string& directory() const { return stream_.root(); }
  [[nodiscard]] storage::GroupCommit& commit() { return stream_.commit(); }
  [[nodiscard]] Groups& groups() { return *groups_; }
  /// The one that was added last.
  [[nodiscard]] Group& group() { return *groups_->all().back(); }

  /// Writes what there is, waits until it is durable, and tells Raft.
  void write() {
    raft::Outbox& outbox = group().raft.outbox();
    if (std::exchange(outbox.hard_state_changed, false)) group().hard_state_due = true;
    groups_->write_hard_state(group());
    while (!commit().idle()) stream_.turn();
    groups_->on_chunks_stable(commit().stable_seq(), commit().log().durable_seq());
  }
  /// The no-op of the term is due then.
  void win_election() {
    while (group().raft.role() != raft::Role::kLeader) {
      group().raft.tick();
      write();
    }
  }
  void lead() {
    win_election();
    groups_->propose_noop(group());
    commit_all();
  }
  /// For a group with peers: node 2 votes for this one. The no-op of the term is due then.
  void win_votes() {
    raft::Raft& raft = group().raft;
    const NodeId voter(2);
    for (const NodeId peer : {voter, NodeId(3)}) raft.on_link_up(peer);
    while (raft.role() != raft::Role::kLeader) {
      raft.tick();
      const Term next = raft.term().next();
      raft.step(voter, raft::VoteReply{.term = next, .granted = true, .pre_vote = true});
      write();
      raft.step(voter, raft::VoteReply{.term = raft.term(), .granted = true});
    }
  }
  /// The peer takes and acknowledges the whole log of the leader here.
  void replicate_to(NodeId peer) {
    raft::Raft& raft = group().raft;
    const auto plan = raft.plan_append(peer);
    ASSERT_TRUE(plan);
    raft.on_append_sent(peer, plan->last_index, 100);
    raft.step(peer, raft::AppendReply{.term = raft.term(), .match_index = plan->last_index});
  }
  /// The peer leads in the next term, and is heard.
  void follow(NodeId peer) {
    raft::Raft& raft = group().raft;
    (void)raft.step(peer, raft::AppendRequest{.term = raft.term().next()}, {});
  }
  void commit_all() {
    while (group().raft.commit_index() < group().raft.log().last_index()) write();
  }

  /// Proposes a batch with one entry of so many bytes. It stays in batch_bytes().
  Proposed propose(std::size_t entry_bytes = 100, ProducerId producer = kNoProducer,
                   Sequence sequence = {}) {
    buffer_.resize(BatchBuilder::size_for(entry_bytes) / sizeof(std::uint64_t));
    BatchBuilder builder(batch_bytes(), {.cluster = kCluster,
                                         .group = group().id,
                                         .producer = producer,
                                         .first_sequence = sequence});
    EXPECT_TRUE(builder.append(std::vector<std::byte>(entry_bytes)));
    (void)builder.finish();
    return groups_->propose(group(), batch_bytes());
  }
  [[nodiscard]] std::span<std::byte> batch_bytes() {
    return std::as_writable_bytes(std::span(buffer_));
  }

  /// Folds these batches, as the summary of their segment would.
  void fold(Index first, Index last) {
    segments::GroupIndex& index = group().index;
    segments::GroupIndex::Entry run{
        first, index.find(last)->header_checksum, index.find(last)->term, {}};
    folded_.clear();
    for (std::size_t i = *index.position_of(first); i <= *index.position_of(last); ++i) {
      const auto& batch = folded_.emplace_back(index.batch(i));
      run.location.epoch = batch.location.epoch;
      run.location.size_bytes += batch.location.size_bytes;
      run.entry_count += batch.entry_count;
      ++run.folded;
    }
    run.location.offset = 8;  // in the summary
    ASSERT_TRUE(index.fold(run));
  }
  /// Makes these batches a gap, as a start would that finds none of them.
  segments::GroupIndex::Entry lose(Index first, Index last) {
    fold(first, last);
    segments::GroupIndex& index = group().index;
    const auto run = *index.find(first);
    const auto gap = segments::gap_in(run, first, last, run.header_checksum);
    commit().log().count_part(gap);
    index.replace(*index.position_of(first), std::span(&gap, 1));
    commit().log().release(group().id, run);
    return gap;
  }
  /// Puts the batches in the place of that gap.
  void find_lost() {
    segments::GroupIndex& index = group().index;
    const auto gap = *index.find(folded_.front().first_index);
    for (const auto& batch : folded_) commit().log().count_part(batch);
    index.replace(*index.position_of(gap.first_index), folded_);
    commit().log().release(group().id, gap);
    groups().on_unfolded(group());
  }
  /// Unfolds that run. False: nobody has asked for it.
  [[nodiscard]] bool unfold_if_wanted() {
    const Index first = folded_.front().first_index;
    if (commit().obstacles().runs().erase({group().id, first}) == 0) return false;
    group().index.unfold(*group().index.position_of(first), folded_);
    groups().on_unfolded(group());
    return true;
  }

 private:
  std::atomic<Features> features_{kFloor};
  storage::StreamOnDisk stream_;
  std::unique_ptr<Groups> groups_;
  std::vector<std::uint64_t> buffer_;
  std::vector<segments::GroupIndex::Entry> folded_;
};

}  // namespace sluice::group
