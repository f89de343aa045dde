// Brings a shard back whose stream has lost its end (storage/lost_end.h).
//
//   1. It asks every other member for its terms. Until all have answered, its groups take no
//      message: the node may have voted in a term that it does not know any more.
//   2. Each group takes the highest of these terms, and follows its leader without a vote
//      (raft::Raft::abstains()).
//   3. When leaders have given all groups their entries again, the mark and the cut files go.
//
// The cut files may be the only copy of entries. Only a full disk lets them go earlier, and only
// when each group has a leader of a new term: a majority has elected it without this node, so it
// has all that is committed. If an operator has accepted a loss, no leader proves that, and they
// stay, also after a restart without that option.
//
// The answer of a member that has lost its terms too proves nothing. Every majority that has
// elected a leader must have a voter whose answer counts. Otherwise the shard waits for an
// operator. With Config::accept_data_loss it asks nobody, and its vote counts if all voters agree:
// so the best log that is left wins (raft::Raft::unproven()).
//
// A placed group also needs such a majority among its own voters, and waits alone without it.
//
// An old copy of the data directory comes back in the same way, without a mark or cut files. So
// does each start with Config::strict_start, except that its terms count for others, and that it
// votes as an unproven node.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/placement/log_survey.h"
#include "engine/upkeep/context.h"
#include "engine/upkeep/file_queue.h"
#include "wire/figures.h"

namespace sluice::upkeep {

class Rejoin {
 public:
  /// `lost`: the shard has the mark. `cut_files`: names in its directory. `keeps_files`: as
  /// storage::LostMark has it.
  Rejoin(Context& context, FileQueue& files, bool lost, std::vector<std::string> cut_files,
         bool keeps_files = false);

  /// Begins with step 1. The caller has made the groups doubt (raft::Raft::doubt()). `is_lost`: the
  /// state is known to be an old one.
  void begin(bool is_lost);
  void tick();
  void on_question(NodeId from, const Message& question);
  /// `nodes`: as PeerRepair has them.
  void on_answer(NodeId from, const Message& answer, std::vector<NodeId> nodes = {});

  /// True until the shard has caught up.
  [[nodiscard]] bool is_under_way() const { return phase_ != Phase::kDone; }
  /// Nothing: the group still waits for terms, and no report may make or drop its copy.
  [[nodiscard]] std::optional<TermBounds> bounds_of(GroupId group) const;
  void read(Figures& figures) const;

 private:
  enum class Phase : std::uint8_t { kAsking, kFollowing, kRemoving, kDone };
  struct Answer {
    bool terms_lost = false;
    std::uint64_t members_revision = 0;
    std::vector<NodeId> nodes;
  };

  /// How far the pages of an answer have come.
  struct Paging {
    GroupId next{};
    bool terms_lost = false;  // in any of them
  };
  static constexpr std::uint64_t kNoEnd = std::uint64_t{1} << 32;

  void ask();
  void ask_for_page(NodeId node, replication::Lane lane);
  [[nodiscard]] std::uint64_t first_from(std::uint64_t number) const;
  [[nodiscard]] NodeId unheard_among(const std::vector<NodeId>& nodes) const;
  [[nodiscard]] std::string what_is_awaited() const;
  [[nodiscard]] std::vector<CopyState> own_copies(GroupId from = {},
                                                  std::uint64_t end = kNoEnd) const;
  void send_questions();
  void review_blocked();
  [[nodiscard]] bool knows_its_copies() const;
  void follow();
  void make_room();
  void remove_cut_files();
  void end_hold();
  void remove_mark();
  void finish();
  [[nodiscard]] std::vector<GroupId> abstaining() const;
  void remind(const std::string& why);

  Context& context_;
  FileQueue& files_;
  Phase phase_;
  bool has_mark_;
  bool is_lost_;  // false: only Config::strict_start doubts the state
  std::vector<std::string> cut_files_;
  const bool keeps_files_;
  std::uint64_t number_ = 0;  // random: an answer to an earlier process must not count
  std::uint64_t next_ask_ns_ = 0, next_look_ns_ = 0, next_reminder_ns_;
  std::map<std::pair<NodeId, replication::Lane>, Answer> parts_;
  std::map<std::pair<NodeId, replication::Lane>, Paging> pagings_;
  std::map<NodeId, Answer> answers_;  // of the nodes that have answered on all lanes
  std::map<GroupId, Term> bounds_;
  std::map<GroupId, placement::LogSurvey> surveys_;  // of the groups that are or were placed
  std::set<GroupId> blocked_;                        // among them
  bool doubts_copies_ = false;  // the file `copies` may be an old one; a cut leaves it as it is
  std::map<GroupId, Term> old_terms_;  // in which the groups began to follow
};

}  // namespace sluice::upkeep
