// What a feed knows of one log: what its replicas have shown, and how far the application is. Pure.
#pragma once

#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "engine/client/client.h"
#include "wire/follow.h"

namespace sluice::session {

/// The rows of all replicas of a log, taken together. Each node is one bit.
struct Replicas {
  LogRow row{};               // with the highest commit
  std::uint64_t showing = 0;  // they show the log
  std::uint64_t current = 0;  // they have that commit
  std::uint64_t newest = 0;   // it has sent `row`
  std::uint64_t leader = 0;
  std::uint64_t lapsed = 0;  // they miss the owner of `row`
  LogPoint tenure_data{};    // the end of the data in the first row with that owner
  bool was_held = false;     // it was not free at some time since the last event about its owner

  void take(std::uint64_t node, const LogRow& next) {
    showing |= node;
    if (next.commit > row.commit || row.name.empty()) {
      if (tenure_of(next) != tenure_of(row) || row.name.empty()) {
        lapsed = 0;
        tenure_data = next.data;
      }
      if (next.commit.term != row.commit.term) leader = 0;
      current = 0;
      newest = node;
      row = next;
    }
    set(current, node, next.commit == row.commit);
    set(leader, node, next.is(LogRow::kLeads) && next.commit.term == row.commit.term);
    set(lapsed, node, next.is(LogRow::kLapsed) && tenure_of(next) == tenure_of(row));
    was_held |= !is_free();
  }
  void lose(std::uint64_t node) {
    showing &= ~node;
    current &= ~node;
    leader &= ~node;
  }

  [[nodiscard]] bool is_majority(std::uint64_t nodes) const {
    return std::popcount(nodes) > row.voters / 2;
  }
  /// A node that was away shows logs that were deleted long ago.
  [[nodiscard]] bool is_certain() const { return is_majority(showing); }
  /// A node that is cut off misses every owner. And the leader decides about an acquisition.
  [[nodiscard]] bool is_free() const {
    return !row.is(LogRow::kOwned) || (is_majority(lapsed) && (leader & ~lapsed) == 0);
  }

 private:
  static void set(std::uint64_t& nodes, std::uint64_t node, bool is_in) {
    nodes = is_in ? nodes | node : nodes & ~node;
  }
  static std::pair<std::uint64_t, bool> tenure_of(const LogRow& of) {
    return {of.token, of.is(LogRow::kOwned)};
  }
};

/// The application's place in a log.
struct Reading {
  client::Checkpoint after{};
  /// Up to here the application has the data. Nothing: no read has proved `after` yet.
  std::optional<LogPoint> done{};
  /// The token of the last event about the owner, and whether that was kFree.
  std::optional<std::pair<std::uint64_t, bool>> told_owner{};

  /// True if the row alone shows that no record follows the first checkpoint.
  [[nodiscard]] bool begins_at_end(const LogRow& row) const {
    // A gap could follow, which a new owner must hear of.
    if (told_owner && told_owner->first != row.token) return false;
    return after.index == Index{}
               ? row.data.index == Index{}
               : after.sequence != Sequence{} && after.sequence == row.data_sequence;
  }
  [[nodiscard]] bool needs_read(const LogRow& row) const {
    if (!done) return !begins_at_end(row);
    const bool has_lost_end = row.data < *done && row.commit > *done;
    return row.data > *done || has_lost_end;
  }
  /// True if the records of all earlier owners have come.
  [[nodiscard]] bool has_reached_tenure(const Replicas& replicas) const {
    if (!needs_read(replicas.row)) return true;
    return done && *done >= replicas.tenure_data && *done < replicas.row.data;
  }
};

}  // namespace sluice::session
