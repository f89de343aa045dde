// A session's view of the offsets group: it writes records, reads those of all sessions into a
// Ledger, and keeps the log short.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "engine/session/checkpoints.h"
#include "engine/session/data_path.h"
#include "engine/session/ledger.h"
#include "engine/session/log_tail.h"
#include "engine/session/writer.h"

namespace sluice::session {

class OffsetsLog {
 public:
  /// Without `group` it uses the default one. It has the cluster create it only for `follow`.
  OffsetsLog(Cluster& cluster, std::optional<GroupId> group);

  /// Appends a record behind the earlier ones. `done` gets the verdict of Ledger::apply(), when the
  /// record is read back.
  void write(Record record, Done<void> done);
  /// The same as a task. It and the next one go on inside this object, so they must not call
  /// step().
  Task<Outcome<void>> written(Record record) { return verdict_of(std::move(record)); }
  /// Ends when ledger() has all records that were acknowledged before this call.
  Task<Outcome<void>> synced() { return verdict_of(std::nullopt); }
  /// Call it in each loop. Without `follow` it reads only for the calls above.
  void step(bool follow);
  [[nodiscard]] bool idle() const {
    return waiters_.empty() && (!writer_ || writer_->idle()) && retention_.done() && trim_.done();
  }

  /// Returns nothing until the default one is found.
  [[nodiscard]] std::optional<GroupId> group() const {
    return tail_ ? std::optional(group_) : std::nullopt;
  }
  [[nodiscard]] const Ledger& ledger() const { return ledger_; }
  /// Returns the last entry with data that ledger() has taken.
  [[nodiscard]] const EntryId& last_entry() const { return last_entry_; }
  /// Returns true if ledger() has reached the end of the log once.
  [[nodiscard]] bool is_current() const {
    return tail_ && !fault_ && !seeks_from_ && tail_->caught_up();
  }
  /// Returns true if the member's name was deleted since the last step().
  [[nodiscard]] bool was_forgotten(MemberId member) const { return forgotten_.contains(member); }
  /// Returns the names whose members or owners may have changed since the last step().
  [[nodiscard]] const std::set<std::string>& changed_names() const { return changed_names_; }
  /// Returns true if those of any name may have changed since then.
  [[nodiscard]] bool was_replaced() const { return was_replaced_; }
  /// Rises when the group has lost records that ledger() had. The ledger is then read again.
  [[nodiscard]] std::uint64_t losses() const { return losses_; }
  /// Returns why the group cannot serve as an offsets group, while somebody follows it.
  [[nodiscard]] const std::optional<Error>& fault() const { return fault_; }

 private:
  struct Waiter {
    Done<void> done;
    std::string record;  // empty: synced()
    bool sent = false;
    std::optional<Index> index{};  // the ledger must reach this index
  };

  Task<Outcome<void>> verdict_of(std::optional<Record> record);
  void open(GroupId group);
  void find_default(bool creates);
  void send(std::uint64_t id, Waiter& waiter);
  void finish(std::uint64_t id, Outcome<void> outcome);
  void fail_all(const Error& error);
  void on_entries(const LogTail::Entries& entries);
  void start_over();
  [[nodiscard]] bool take(const client::Entry& entry);
  [[nodiscard]] bool take_part(const Record& part, Index index, std::uint64_t time_ns);
  void apply(const Record& record, Index index, std::uint64_t time_ns);
  Chore end_retention();
  void compact(Index index);
  Chore drop_deleted_logs(std::uint64_t time_ns);
  void set_fault(Errc code, const std::string& why);

  Cluster& cluster_;
  std::optional<Task<Outcome<std::optional<GroupId>>>> default_;  // while it is looked for
  // These three are set together.
  GroupId group_;
  std::optional<Writer> writer_;
  std::optional<LogTail> tail_;
  EntryId last_entry_;
  Ledger ledger_;
  Index applied_;  // ledger_ has all records up to here
  std::set<std::string> changed_names_;
  bool was_replaced_ = false;
  std::uint64_t losses_ = 0;
  std::set<MemberId> forgotten_;
  std::optional<Error> fault_;

  std::map<std::uint64_t, Waiter> waiters_;  // by the id of the record, so in the order of calls
  std::uint64_t next_id_;
  std::uint64_t unsent_id_;  // waiters from here on are not sent

  CheckpointReader checkpoints_;
  /// The first index of the log, while records behind applied_ are deleted and a checkpoint is
  /// being looked for.
  std::optional<Index> seeks_from_;
  Index checkpoint_index_;  // of the newest whole checkpoint
  std::uint32_t checkpoint_parts_ = 0;
  std::uint64_t records_ = 0;  // since its last part
  bool has_records_ = false;   // the group is an offsets group
  bool has_foreign_ = false;   // somebody appended data of his own: nothing is deleted
  bool keeps_all_ = false;     // the retention of the group is off
  Chore retention_;
  Chore dropping_;
  std::uint64_t next_drop_ms_ = 0;  // for a consumer that joins
  std::uint64_t joined_logs_ = 0;   // since the last search for deleted ones
  Task<client::TrimOutcome> trim_;
  std::optional<Chore> owner_;  // from the first record on. Nothing waits for it
};

}  // namespace sluice::session
