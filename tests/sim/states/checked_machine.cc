#include "tests/sim/states/checked_machine.h"

#include <algorithm>
#include <iterator>

#include "engine/io/blocking.h"

namespace sluice::sim::states {
namespace {

std::string padding(std::size_t size_bytes, Index index) {
  return std::string(size_bytes, static_cast<char>('a' + index.value() % 26));
}

}  // namespace

void CheckedMachine::sleep(io::Io& io, Time time_max) {
  const Time time = setting_.random.below(time_max);
  (void)io::run_blocking(io, [&](io::Completion& done) { io.timer(done, io.now_ns() + time); });
}

Index CheckedMachine::last_command() const {
  const auto& commands = setting_.history.commands();
  const auto behind = commands.upper_bound(position_.index);
  return behind == commands.begin() ? Index{} : std::prev(behind)->first;
}

void CheckedMachine::apply(std::span<const Entry> batch, Replies& replies) {
  // The entries must stay as they are, while the node's memory fills with newer ones.
  if (!setting_.calm && setting_.random.below(150) == 0) sleep(machine_io_, kSecond);
  if (setting_.random.below(8) == 0) sleep(machine_io_, 5 * kMs);
  const auto& commands = setting_.history.commands();
  const auto same = [](const Entry& entry, const auto& command) {
    return entry.index == command.first && entry.text() == command.second.entry.text();
  };
  const Index end = replies.position().index;
  if (batch.empty() || end <= position_.index ||
      !std::equal(batch.begin(), batch.end(), commands.upper_bound(position_.index),
                  commands.upper_bound(end), same)) {
    setting_.world.report(name_ + ": apply() gets other entries than the next committed ones" +
                          at_index(position_.index.next()));
    throw std::logic_error("the run is over");
  }
  if (leads_ != Term{} && (batch.front().term != leads_ || batch.back().term != leads_)) {
    setting_.world.report(name_ + ": on_role() is out of order with the entry" + at_index(end));
  }
  machine_->apply(batch, replies);
  position_ = replies.position();
  compare("after apply()");
}

std::unique_ptr<Snapshot> CheckedMachine::freeze() {
  ++setting_.counts["snapshots"];
  auto view = machine_->freeze();
  if (view == nullptr) return view;
  return Snapshot::of(
      [this, index = last_command(), own = std::move(view)](SnapshotWriter& writer) {
        sleep(writer_io_, !setting_.calm && setting_.random.below(8) == 0 ? 500 * kMs : 30 * kMs);
        writer.put(padding(setting_.padding_bytes, index));
        own->write(writer);
        on_written();
      });
}

void CheckedMachine::restore(SnapshotReader& reader) {
  ++setting_.counts["restores"];
  position_ = reader.position();
  setting_.world.trace(name_, "restores" + at_index(position_.index));
  if (reader.get() != padding(setting_.padding_bytes, last_command())) {
    setting_.world.report(name_ + ": restore() gets other bytes than a snapshot of this log had");
  }
  machine_->restore(reader);
  compare("after restore()");
}

void CheckedMachine::clear() {
  machine_->clear();
  position_ = {};
  compare("after clear()");
}

void CheckedMachine::on_role(Role role, Term term) {
  leads_ = role == Role::kLeader ? term : Term{};
  machine_->on_role(role, term);
  compare("when its role changes");
}

}  // namespace sluice::sim::states
