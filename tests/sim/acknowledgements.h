// What a follower has acknowledged in one group, as it stood on the wire.
#pragma once

#include <algorithm>
#include <map>

#include "wire/ids.h"

namespace sluice::sim {

class Acknowledgements {
 public:
  void on_sent(Term term, Index index) {
    index_ = term == term_ ? std::max(index_, index) : index;
    term_ = term;
    sent_[term] = std::max(sent_[term], index);
  }
  /// The node has lost the end of its log to damage.
  void on_loss() { before_loss_ = sent_; }

  /// The term of the newest acknowledgement, and the highest index in that term.
  [[nodiscard]] Term term() const { return term_; }
  [[nodiscard]] Index index() const { return index_; }
  /// True if the node acknowledged `index` to the leader of `term`, and lost its end afterwards.
  [[nodiscard]] bool precede_a_loss(Term term, Index index) const {
    const auto found = before_loss_.find(term);
    return found != before_loss_.end() && found->second >= index;
  }

 private:
  Term term_;
  Index index_;
  std::map<Term, Index> sent_, before_loss_;
};

}  // namespace sluice::sim
