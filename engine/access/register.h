// One node's part in replicating the users. Pure: its owner writes the file, and sends the copies.
//
//   1. The leader of group 0 makes an *offer*: the next state, with a higher mark.
//   2. Nodes pass it on, store it, and tell each other the marks that they have stored.
//   3. When a majority has stored it, the leader appends a catalogue with its mark to group 0.
//   4. When that is committed, the offer is the current state.
//
// Invariants:
// 1. `current` was committed. `offer` has the next revision, or is empty.
// 2. A majority has stored each committed state, or a later one. A higher offer may replace a lower
//    one, because a leader makes an offer only if no earlier one can still be committed, and the
//    offer travels with the state before it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <span>
#include <vector>

#include "wire/access_state.h"
#include "wire/ids.h"

namespace sluice::access {

class Register {
 public:
  Register(NodeId self, const Copy& stored);

  /// A committed catalogue has this mark.
  void on_committed(const AccessMark& mark);
  /// `copy` is from the peer's copy_for().
  void hear(NodeId peer, const Copy& copy);
  /// Precondition: this node leads group 0, an entry of its term and each catalogue in its log are
  /// committed and known here, and !is_behind().
  void offer(State next);

  /// The copy to store if is_dirty().
  [[nodiscard]] const Copy& held() const { return held_; }
  [[nodiscard]] bool is_dirty() const { return marks_of(held_) != marks_of(stored_); }
  void on_stored(Copy copy);

  /// What this node has stored. With the users only if the peer is known to lack them.
  [[nodiscard]] Copy copy_for(NodeId peer) const;
  [[nodiscard]] bool has_news_for(NodeId peer) const;

  /// The newest committed mark that this node knows.
  [[nodiscard]] AccessMark mark() const { return std::max(committed_, held_.current.mark); }
  /// This node lacks the state of mark().
  [[nodiscard]] bool is_behind() const { return committed_ > held_.current.mark; }

  // What is known of the disk of a node, which may be this one.
  [[nodiscard]] bool has_heard(NodeId node) const { return disks_.contains(node); }
  [[nodiscard]] bool has_offer(NodeId node) const;
  [[nodiscard]] bool has_current(NodeId node) const;
  [[nodiscard]] bool majority(std::span<const NodeId> voters,
                              bool (Register::*has)(NodeId) const) const;

 private:
  struct Marks {
    AccessMark current, offer;
    auto operator<=>(const Marks&) const = default;
  };
  static Marks marks_of(const Copy& copy) { return {copy.current.mark, copy.offer.mark}; }
  void settle();

  NodeId self_;
  Copy held_, stored_;
  AccessMark committed_;
  std::map<NodeId, Marks> disks_;
};

}  // namespace sluice::access
