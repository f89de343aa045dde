// The shard's side of a replica: it compares the replica's position with the log, and then feeds it
// or has it restored.
//
//   kAsking --- a position ---> kPlacing --- the log has it ---> kFollowing
//      ^                         |   ^                               |
//      +--- restore or clear ----+   +------ the next entry is gone -+
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/serving/waiting.h"
#include "engine/state/driver.h"
#include "engine/state/offsets_guard.h"
#include "engine/state/proposer.h"
#include "engine/state/snapshot_plan.h"

namespace sluice::state {

class ReplicaDriver final : public Driver {
 public:
  ReplicaDriver(Context& context, Deliveries& deliveries, ToLeader& to_leader,
                GroupSnapshots& snapshots, const std::shared_ptr<ReplicaPort>& port);

  void turn(bool called) override;
  void tick() override;
  /// The threads of the replica use the files until they have ended.
  [[nodiscard]] bool is_over() const override { return port_->closed; }
  void close() override;

 private:
  enum class Phase : std::uint8_t { kAsking, kPlacing, kFollowing, kStopped };

  void take_reports();
  void on_standing(const Reports::Standing& standing);
  void place();
  /// True while the replica lacks the snapshot of ReplicaOptions::replace_from.
  [[nodiscard]] bool awaits_replacement(const segments::Snapshot* own);
  [[nodiscard]] LogId log_id() const;
  /// Stops the replica if its stored state belongs to another log, and must be kept.
  [[nodiscard]] bool refuses_store();
  void restore(const segments::Snapshot* from);
  void tell_of_replacement(const segments::Snapshot* by);
  void stop(ReplicaState cause, std::string problem);
  void watch_replicas();
  void follow();
  void ask_read_index();
  void publish();
  void note_status();
  void use_files(bool uses);

  Context& context_;
  GroupSnapshots& snapshots_;
  ReplicaPort& replica_;
  Proposer proposer_;
  SnapshotPlan plan_;
  OffsetsGuard guard_{group::has_state(group_)};

  Phase phase_ = Phase::kAsking;
  serving::ReadIndexWait start_;
  std::optional<segments::TrimPoint> position_;  // while kPlacing; nothing: unusable
  /// The state that open() found, until it is continued or replaced.
  struct Store {
    segments::TrimPoint position;
    std::string log_id;
    std::optional<std::string> why_foreign{};  // nothing: not judged yet; empty: it is not
  };
  std::optional<Store> store_;
  bool has_opened_ = false;
  std::uint32_t active_version_ = 0;  // as the operator was told
  std::uint64_t place_after_ns_ = 0;
  Index restores_from_;
  int read_error_ = 0;
  bool restores_ = false;
  bool uses_files_ = false;  // GroupSnapshots::busy is this driver's
  Index mark_seen_, snapshot_due_;

  std::uint64_t reads_asked_ = 0, snapshots_asked_ = 0;
  std::uint64_t question_ = 0;        // to Raft; 0: none is open
  std::uint64_t question_reads_ = 0;  // the reads that came before it

  Commands commands_;
  Orders orders_;
  Facts facts_, published_;
  std::vector<Verdict> verdicts_;
};

}  // namespace sluice::state
