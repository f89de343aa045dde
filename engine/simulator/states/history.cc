#include "engine/simulator/states/history.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/replica/entries.h"
#include "engine/replica/user_code.h"
#include "wire/control.h"

namespace sluice::sim::states {

std::string difference(std::string_view found, std::string_view expected) {
  constexpr std::size_t kAround = 30;
  const auto same =
      static_cast<std::size_t>(std::ranges::mismatch(found, expected).in1 - found.begin());
  const std::size_t from = same - std::min(same, kAround);
  const auto quote = [from](std::string_view text) {
    std::string part(text.substr(from, 2 * kAround));
    std::ranges::replace_if(part, [](char c) { return c < ' ' || c > '~'; }, '?');
    return (from > 0 ? "\"..." : "\"") + part + (from + part.size() < text.size() ? "...\"" : "\"");
  };
  return quote(found) + " instead of " + quote(expected);
}

History::History(World& world, const Model& model) : world_(world), model_(model) { begin(); }

void History::begin() {
  machine_.reset();
  store_ = {};
  machine_ = model_.make(store_);
  end_ = machine_->open();
  if (end_ != LogPosition{}) world_.report("open() names a position, although the store is new");
  states_ = {{0, model_.describe(*machine_)}};
  versions_ = {{Index{}, 0}};
  commands_.clear();
  next_sequences_.clear();
}

bool History::see(BatchView batch) {
  return batches_.try_emplace(batch.header_checksum(), batch.bytes().begin(), batch.bytes().end())
      .second;
}

std::uint64_t History::checksum_at(Index index, std::uint64_t last) const {
  for (;;) {
    const BatchView batch = BatchView::trusted(batches_.at(last));
    if (batch.first_index() <= index) return last;
    last = batch.previous_checksum();
  }
}

void History::commit(std::uint64_t checksum) {
  std::vector<BatchView> path;
  std::uint64_t known = checksum;
  for (; !states_.contains(known); known = path.back().previous_checksum()) {
    path.push_back(BatchView::trusted(batches_.at(known)));
  }
  if (path.empty() || !world_.violation().empty()) return;
  if (known != end_.checksum) {
    if (++forks > losses) return world_.report("committed entries were replaced");
    world_.trace("history",
                 "the power failure took the entries" + at_index(path.back().first_index()));
    begin();
    return commit(checksum);
  }
  const std::string problem = replica::problem_of([&] {
    for (; !path.empty(); path.pop_back()) apply(path.back());
  });
  if (!problem.empty()) world_.report("the machine throws" + at_index(end_.index) + ": " + problem);
}

void History::apply(BatchView batch) {
  end_ = {batch.last_index(), batch.term(), batch.header_checksum()};
  std::vector<LogEntry> entries;
  replica::list_entries(batch, Index{}, entries);
  for (const LogEntry& entry : entries) {
    if (std::exchange(next_sequences_[entry.producer], entry.sequence.next()) > entry.sequence) {
      world_.report("a command is in the log twice, or behind a later one," +
                    at_index(entry.index));
    }
    commands_[entry.index].entry = entry;
    machine_->apply(std::span(&entry, 1), *this);
    if (model_.invariant && !model_.invariant(*machine_)) {
      world_.report("the invariant is false" + at_index(entry.index));
    }
  }
  if (const std::uint32_t version = machine_version_of(batch);
      version > version_after(end_.index)) {
    versions_[end_.index] = version;
    machine_->on_active_version(version);
  }
  states_[end_.checksum] = model_.describe(*machine_);
}

std::uint32_t History::version_after(Index index) const {
  return std::prev(versions_.upper_bound(index))->second;
}

void History::compare(const std::string& who, const StateMachine& machine,
                      const LogPosition& position, std::string_view hint) {
  const auto expected = states_.find(position.checksum);
  if (expected == states_.end()) {
    return world_.report(who + at_index(position.index) +
                         ", the state is not of the committed log");
  }
  const std::string found = model_.describe(machine);
  if (found == expected->second) return;
  world_.report(who + at_index(position.index) + ", the state is " +
                difference(found, expected->second) + std::string(hint));
}

}  // namespace sluice::sim::states
