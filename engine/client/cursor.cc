#include "engine/client/cursor.h"

#include <algorithm>

#include "wire/check.h"

namespace sluice::client {

Cursor::Cursor(const CursorOptions& options)
    : options_(options),
      end_(options.end),
      next_(std::max(options.from, Index(1))),
      place_(options.beyond_end ? Place::kSound : Place::kNew),
      at_first_(options.from == Index(0)) {
  look_for_end();
}

void Cursor::look_for_end() {
  if (!options_.follow && end_ && next_ > *end_) state_ = State::kEnd;
}

void Cursor::ask(Client& client, std::uint64_t tag) {
  SLUICE_CHECK(!asked_ && state_ != State::kEnd);
  if (state_ == State::kTrimmed) next_ = std::max(next_, first_index_);
  state_ = State::kMore;
  asked_ = true;
  ReadOptions read;
  read.group = options_.group;
  read.from = next_;
  read.count_max = options_.count_max;
  read.timeout_ms = options_.timeout_ms;
  // With a known end too: a node may not know yet that it is committed.
  const bool waits = place_ == Place::kSound && (options_.follow || end_);
  read.wait_ms = waits ? options_.wait_ms : 0;
  read.node = options_.node;
  read.with_counts = options_.with_counts;
  read.level = answered_ ? ReadLevel::kCommitted : options_.level;
  if (place_ == Place::kDoubted) read.level = ReadLevel::kLinearizable;
  client.read(tag, read);
}

/// Judges next_ by an answer. If a node could wait for an entry beyond the end, it would leave out
/// what comes before: so no node waits until the place is sound.
bool Cursor::holds(const ReadOutcome& outcome) {
  last_index_ = outcome.commit_index;
  if (options_.beyond_end) return true;
  if (place_ != Place::kBeyond && next_ <= outcome.commit_index.next()) {
    place_ = Place::kSound;
    return true;
  }
  state_ = State::kMore;
  if (place_ == Place::kSound || place_ == Place::kNew) {
    place_ = Place::kDoubted;  // a follower may be behind
    return false;
  }
  place_ = Place::kBeyond;
  state_ = State::kFailed;
  code_ = Errc::kConflict;
  return false;
}

std::span<const Entry> Cursor::take(const ReadOutcome& outcome) {
  asked_ = false;
  code_ = outcome.code;
  if (outcome.code == Errc::kTrimmed) {
    first_index_ = outcome.first_index;
    state_ = options_.fail_if_trimmed ? State::kFailed : State::kTrimmed;
    if (at_first_) {
      next_ = std::max(next_, first_index_);
      state_ = State::kMore;
      look_for_end();
    }
    return {};
  }
  if (outcome.code != Errc::kOk) {
    state_ = State::kFailed;
    return {};
  }
  if (!holds(outcome)) return {};
  answered_ = true;
  first_index_ = outcome.first_index;
  if (!end_ && !options_.follow) end_ = outcome.commit_index;
  const auto is_new = [&](const Entry& entry) {
    return entry.next() > next_ && (options_.follow || entry.index <= *end_);
  };
  const auto begin = std::ranges::find_if(outcome.entries, is_new);
  const auto stop = std::find_if_not(begin, outcome.entries.end(), is_new);
  if (begin != stop) {
    next_ = std::prev(stop)->next();
    at_first_ = false;
  }
  look_for_end();
  return {begin, stop};
}

}  // namespace sluice::client
