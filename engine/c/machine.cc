#include "engine/c/machine.h"

#include <span>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "engine/c/boundary.h"

struct sluice_replies {
  sluice::Replies& replies;
  std::span<const sluice::LogEntry> batch;
};
struct sluice_snapshot_writer {
  sluice::SnapshotWriter& writer;
};
struct sluice_snapshot_reader {
  sluice::SnapshotReader& reader;
};

namespace sluice::c {
namespace {

thread_local std::string machine_error;  // of the machine's current call on this thread

void expect_zero(int result, const char* function) {
  const std::string text = std::exchange(machine_error, {});
  if (result == 0) return;
  throw std::runtime_error(std::string(function) + "() failed with " + std::to_string(result) +
                           (text.empty() ? "" : ": " + text));
}

sluice_position position_of(const LogPosition& position) {
  return {position.index.value(), position.term.value(), position.checksum};
}

class FrozenState final : public Snapshot {
 public:
  explicit FrozenState(const sluice_machine& machine) : c_(machine) {
    expect_zero(c_.freeze(c_.user, &frozen_), "freeze");
  }
  ~FrozenState() override {
    if (c_.release != nullptr) c_.release(c_.user, frozen_);
  }
  void write(SnapshotWriter& writer) override {
    sluice_snapshot_writer handle{writer};
    expect_zero(c_.write(c_.user, frozen_, &handle), "write");
  }

 private:
  const sluice_machine& c_;
  void* frozen_ = nullptr;
};

class ForeignMachine final : public StateMachine {
 public:
  explicit ForeignMachine(const sluice_machine& functions) : c_(functions) {}

  void apply(std::span<const Entry> batch, Replies& replies) override {
    entries_.clear();
    for (const Entry& entry : batch) {
      sluice_entry& added = add_entry(entries_, entry);
      added.producer = entry.producer.value();
      added.sequence = entry.sequence.value();
      added.epoch = entry.epoch.value();
    }
    const sluice_position after = position_of(replies.position());
    sluice_replies handle{replies, batch};
    expect_zero(c_.apply(c_.user, entries_.data(), entries_.size(), &after, &handle), "apply");
  }

  std::unique_ptr<Snapshot> freeze() override { return std::make_unique<FrozenState>(c_); }

  void restore(SnapshotReader& reader) override {
    const sluice_position position = position_of(reader.position());
    sluice_snapshot_reader handle{reader};
    expect_zero(c_.restore(c_.user, &position, &handle), "restore");
  }

  Position open() override {
    sluice_position held{};
    if (c_.open != nullptr) expect_zero(c_.open(c_.user, &held), "open");
    return {Index(held.index), Term(held.term), held.checksum};
  }

  void clear() override {
    c_.clear == nullptr ? StateMachine::clear() : expect_zero(c_.clear(c_.user), "clear");
  }

  void on_role(Role role, Term term) override {
    if (c_.on_role == nullptr) return;
    expect_zero(c_.on_role(c_.user, role == Role::kLeader, term.value()), "on_role");
  }

  void save_log_id(std::string_view id) override {
    if (c_.save_log_id == nullptr) return;
    expect_zero(c_.save_log_id(c_.user, std::string(id).c_str()), "save_log_id");
  }

  std::string load_log_id() override {
    constexpr std::size_t kRoomBytes = 256;
    char id[kRoomBytes + 1] = {};
    if (c_.load_log_id != nullptr)
      expect_zero(c_.load_log_id(c_.user, id, kRoomBytes), "load_log_id");
    return id;
  }

  void on_active_version(std::uint32_t version) override {
    if (c_.on_active_version == nullptr) return;
    expect_zero(c_.on_active_version(c_.user, version), "on_active_version");
  }

  void on_replica_stopped(std::string_view problem) override {
    if (c_.on_replica_stopped == nullptr) return;
    c_.on_replica_stopped(c_.user, std::string(problem).c_str());
  }

 private:
  const sluice_machine c_;
  std::vector<sluice_entry> entries_;
};

}  // namespace

std::unique_ptr<StateMachine> make_machine(const sluice_machine& functions) {
  require(functions.apply && functions.freeze && functions.write && functions.restore,
          "a machine needs apply, freeze, write and restore");
  return std::make_unique<ForeignMachine>(functions);
}

}  // namespace sluice::c

using namespace sluice::c;

int sluice_reply(sluice_replies* replies, size_t entry, const void* data, size_t size) {
  return guarded([&] {
    require(entry < given(replies).batch.size(), "the batch has no such entry");
    const auto* const text = reinterpret_cast<const char*>(bytes_at(data, size).data());
    replies->replies.set(replies->batch[entry], {text, size});
  });
}

int sluice_snapshot_write(sluice_snapshot_writer* writer, const void* data, size_t size) {
  return guarded([&] { given(writer).writer.write(bytes_at(data, size)); });
}

int sluice_snapshot_digest(sluice_snapshot_writer* writer, const void* item, size_t size) {
  return guarded([&] {
    const auto* const text = reinterpret_cast<const char*>(bytes_at(item, size).data());
    given(writer).writer.add_to_digest({text, size});
  });
}

void sluice_machine_error(const char* text) {
  (void)guarded([&] { machine_error = text != nullptr ? text : ""; });
}

int sluice_snapshot_read(sluice_snapshot_reader* reader, void* buffer, size_t size, size_t* count) {
  return guarded([&] {
    given(count) = 0;
    const std::span room(static_cast<std::byte*>(buffer), bytes_at(buffer, size).size());
    *count = given(reader).reader.read(room);
  });
}
