#include "engine/simulator/states/checked_machine.h"

#include <algorithm>
#include <iterator>

#include "engine/io/blocking.h"

namespace sluice::sim::states {
namespace {

std::string padding(std::size_t size_bytes, Index index) {
  return std::string(size_bytes, static_cast<char>('a' + index.value() % 26));
}

/// Notes if the machine makes digests.
class WatchedWriter final : public SnapshotWriter {
 public:
  WatchedWriter(SnapshotWriter& to, bool& has_digests) : to_(to), has_digests_(has_digests) {}
  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }
  void write(std::span<const std::byte> bytes) override {
    size_bytes_ += bytes.size();
    to_.write(bytes);
  }
  void add_to_digest(std::string_view item) override {
    has_digests_ = true;
    to_.add_to_digest(item);
  }

 private:
  SnapshotWriter& to_;
  bool& has_digests_;
  std::size_t size_bytes_ = 0;
};

}  // namespace

StateMachine::Position CheckedMachine::open() {
  position_ = machine_->open();
  return variant_.has_foreign_store ? Position{Index(1), Term(1), 1} : position_;
}

void CheckedMachine::save_log_id(std::string_view id) {
  machine_->save_log_id(id);
  setting_.has_log_id |= !machine_->load_log_id().empty();
}

/// An id ends with the name of the cluster.
std::string CheckedMachine::load_log_id() {
  return machine_->load_log_id() + (variant_.has_foreign_store ? "-other" : "");
}

void CheckedMachine::check_replacement() {
  if (variant_.has_foreign_store)
    setting_.world.report(name_ + ": the state of another cluster is replaced");
}

void CheckedMachine::on_active_version(std::uint32_t version) {
  if (version > variant_.version)
    setting_.world.report(name_ + ": a machine that is too old goes on");
  machine_->on_active_version(active_version_ = version);
}

void CheckedMachine::check_version(Index index) {
  const std::uint32_t expected = setting_.history.version_after(index);
  if (active_version_ == expected) return;
  setting_.world.report(name_ + ": the machine behaves as version " +
                        std::to_string(active_version_) + " instead of " +
                        std::to_string(expected) + at_index(index));
}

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
  check_version(batch.front().index);
  check_version(batch.back().index);
  machine_->apply(batch, replies);
  position_ = replies.position();
  compare("after apply()", ": is the machine deterministic?");
}

std::unique_ptr<Snapshot> CheckedMachine::freeze() {
  ++setting_.counts["snapshots"];
  auto view = machine_->freeze();
  if (view == nullptr) return view;
  return Snapshot::of(
      [this, index = last_command(), own = std::move(view)](SnapshotWriter& writer) {
        sleep(writer_io_, !setting_.calm && setting_.random.below(8) == 0 ? 500 * kMs : 30 * kMs);
        writer.put(padding(setting_.padding_bytes, index));
        WatchedWriter watched(writer, setting_.has_digests);
        own->write(watched);
        setting_.snapshot_bytes = watched.size_bytes();
        if (variant_.has_wrong_digest) writer.add_to_digest("wrong");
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
  check_replacement();
  check_version(position_.index);
  machine_->restore(reader);
  compare("after restore()");
}

void CheckedMachine::clear() {
  check_replacement();
  check_version(Index{});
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
