// What a world must remember to tell whether Raft keeps its promises: who led, what was committed,
// and which questions for a read index wait.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "tests/model/node.h"

namespace sluice::raft::model {

class History {
 public:
  /// Takes note of what `node` has done in its last step. nullptr, or the broken promise.
  [[nodiscard]] const char* note(const Node& node, bool weak_fsync);

  /// Entries that are committed, from index 1 on.
  [[nodiscard]] std::size_t committed() const { return committed_.size(); }
  [[nodiscard]] const Entry& entry(std::size_t place) const { return committed_[place].entry; }
  /// Leader Completeness (Raft §5.4): a leader of a later term has every committed entry.
  [[nodiscard]] bool is_complete(const Node& leader) const;

  [[nodiscard]] std::uint64_t hash(const Renaming& renaming) const;

 private:
  struct Committed {
    Entry entry;
    Term by;  // the term of the leader that committed it
  };
  struct Question {
    NodeId node;
    std::uint64_t number = 0;
    std::size_t committed = 0;  // when it was asked
  };
  static constexpr std::size_t kTermsMax = 8;

  [[nodiscard]] const char* note_leader(const Node& node, bool weak_fsync);
  void accept_loss(const Node& leader);
  [[nodiscard]] const char* note_commits(const Node& node);
  [[nodiscard]] const char* note_questions(const Node& node);

  std::array<NodeId, kTermsMax> leaders_;
  std::vector<Committed> committed_;
  std::vector<Question> questions_;
  std::array<std::uint64_t, kNodesMax + 1> asked_last_{};  // by id: the newest question
};

}  // namespace sluice::raft::model
