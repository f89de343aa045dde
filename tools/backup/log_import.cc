#include "tools/backup/log_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/group/owner.h"
#include "engine/group/remembered.h"
#include "engine/group/writer_rules.h"
#include "tools/backup/hand_over.h"
#include "tools/backup/import_target.h"
#include "tools/cli/sizes.h"
#include "wire/control.h"
#include "wire/gaps.h"
#include "wire/tenure.h"

namespace sluice::tools::backup {
namespace {

/// What a log has beside its entries, at the restored point.
struct LogProperties {
  StoredConfig config;
  GroupOptions options;
  bool is_of_postgres = false;
  std::uint64_t last_token = 0;  // at any time of the backup
};

/// Turns the records of one log into the batches of the new one.
class LogFeeder {
 public:
  LogFeeder(const LogPlan& plan, ImportTarget& target) : plan_(plan), target_(target) {}

  void take(std::uint64_t number, const Record& record) {
    if (record.kind == Record::Kind::kStart) take_start(record, number <= plan_.start_record);
    if (record.kind != Record::Kind::kBatches) return;
    for (const BatchView batch : batches_in(record.bytes)) {
      const std::optional<ConfigRecord> change = config_change_of(batch);
      if (change && change->tenure) note_token(change->tenure->last_token);
      if (batch.first_index() > plan_.last || number >= plan_.end_record) continue;
      if (change) properties_.config.apply(*change);
      if (number == plan_.start_record) follow_damage(batch);
      take_batch(batch, number >= plan_.start_record && batch.last_index() >= plan_.first);
    }
  }

  /// The backup may lack records of the writer, so it must not go on in the new log.
  void finish() {
    if (end_ != plan_.last) throw Failure("the backup changed while it was restored");
    begin();
    if (writer_ && !is_closed_) {
      const group::WriterEpoch closing(ClusterId(1), GroupId(), *writer_, kNoWriter);
      Bytes sealed;
      target_.add(reseal(closing.batch(),
                         {ClusterId(1),
                          GroupId(),
                          Term(1),
                          {},
                          kNoWriter,
                          std::max<std::uint64_t>(plan_.time_ns, 1)},
                         sealed));
    }
    target_.finish();
  }

  [[nodiscard]] const LogProperties& properties() const { return properties_; }
  [[nodiscard]] std::uint64_t entries() const { return entries_; }

 private:
  void note_token(std::uint64_t token) {
    properties_.last_token = std::max(properties_.last_token, token);
  }

  void take_start(const Record& record, bool counts) {
    constexpr std::uint32_t kProducersMax = 1024;
    group::ProducerTable producers(kProducersMax);
    const auto start = group::decode_remembered(record.bytes, producers);
    if (!start) throw Failure("the backup needs a newer version of Sluice");
    note_token(start->members.config.tenure.last_token);
    if (!counts) return;
    end_ = record.point.prev_index;
    missing_ = last_missing_in(record.bytes, end_, record.point.prev_term);
    properties_.config = start->members.config;
    properties_.options = producers.options();
    properties_.is_of_postgres |=
        group::derived_owner(record.group, producers, false, false).kind ==
        GroupOwner::Kind::kPostgres;
    if (const auto writer = producers.standing(kWriterProducer, true, group::kWholeLog))
      writer_ = writer->epoch;
  }

  /// Nothing tells the last record before a log that begins behind damage.
  void follow_damage(BatchView batch) {
    if (batch.first_index() != end_.next()) missing_ = {batch.first_index().prev()};
  }

  void take_batch(BatchView batch, bool is_wanted) {
    end_ = std::min(batch.last_index(), plan_.last);
    const Sequence gap = old_start_.take(batch) ? kUnknownRecord : gap_sequence(batch);
    const bool is_writer = batch.producer() == kWriterProducer && batch.version() > 1;
    if (is_writer) writer_ = batch.producer_epoch();
    properties_.is_of_postgres |= batch.producer() == kPostgresProducer && batch.version() > 1;
    if (batch.kind() == BatchKind::kEpoch && batch.producer() == kOptionsProducer) {
      // They come last, because a writer-only log would refuse the entries before its writer.
      properties_.options = options_in(batch.first_sequence());
    } else if (!is_wanted) {
      if (batch.kind() == BatchKind::kData || gap != Sequence{})
        missing_ = {end_, batch.term(), gap != Sequence{} ? gap : writer_sequence(batch, end_)};
    } else if (gap != Sequence{}) {
      begin();
      target_.add({kGapProducer, gap});
    } else if (is_of_clients(batch)) {
      if (is_writer) is_closed_ = batch.first_sequence() == kNoWriter;
      add(batch);
    }
  }

  /// Without the gap, a replay would take the middle of the log for its beginning.
  void begin() {
    if (!std::exchange(has_begun_, true) && missing_.index != Index{})
      target_.add({kGapProducer, gap_up_to(missing_)});
  }

  void add(BatchView batch) {
    begin();
    Bytes cut, sealed;
    if (batch.last_index() > end_) {
      batch = reseal(first_entries(batch, end_.next() - batch.first_index(), cut),
                     {batch.cluster(), batch.group(), batch.term(), assumed_start(batch),
                      batch.first_sequence(), time_of(batch)},
                     sealed);
    }
    if (batch.kind() == BatchKind::kData) entries_ += batch.entry_count();
    target_.add(batch);
  }

  const LogPlan& plan_;
  ImportTarget& target_;
  LogProperties properties_;
  Index end_;
  LastMissing missing_;
  OldCopyStart old_start_;
  std::optional<ProducerEpoch> writer_;  // the last one
  bool is_closed_ = false;               // in the new log
  bool has_begun_ = false;
  std::uint64_t entries_ = 0;
};

/// The entries keep their times. So a limit on their age grows by the time in the backup, or they
/// would be deleted as soon as they are back.
Retention retention_after(Retention old, std::uint64_t pause_ns, bool is_wal) {
  constexpr std::uint64_t kSecondNs = 1'000'000'000;
  if (old.age_ns == Retention::kAsConfigured) {
    if (!is_wal) old.age_ns = Retention::kAll;
  } else if (old.age_ns != Retention::kAll) {
    pause_ns += kSecondNs - pause_ns % kSecondNs;
    old.age_ns =
        old.age_ns < Retention::kAsBefore - pause_ns ? old.age_ns + pause_ns : Retention::kAll;
  }
  return old;
}

void raise_token(const LogAt& log, std::uint64_t last_token) {
  // The release of no opening only raises the token.
  const client::TenureOptions raise{.change = client::TenureOptions::Change::kRelease,
                                    .group = log.group,
                                    .token_min = tenure_after_loss(last_token).last_token};
  log.at.check(log.at.run(log.at.cluster().change_tenure(raise)).code, log.group);
}

/// Returns a sentence if the retention differs from the old one.
std::string give_properties(const LogAt& log, const LogProperties& old, std::uint64_t moment_ns) {
  Endpoint& at = log.at;
  if (old.last_token != 0) raise_token(log, old.last_token);
  if (old.options != GroupOptions{}) {
    (void)checked(at.run(admin::set_options(
        at.cluster(), log.group, {old.options.writer_only, old.options.consumer_bytes_max})));
  }
  using enum GroupOwner::Kind;
  GroupOwner::Kind owner = old.is_of_postgres ? kPostgres : old.config.owner.kind;
  const GroupOwner::Kind derived = log.end().config.value_or(GroupConfig{}).owner.kind;
  if (owner != kPostgres && owner != kWriter) owner = derived;
  if (owner != derived) checked(at.run(admin::set_owner(at.cluster(), log.group, {.kind = owner})));
  if (owner == kPostgres) return {};  // only its own commands trim it
  const Retention before = old.config.retention;
  const Retention after =
      retention_after(before, at.wall_ns() - std::min(at.wall_ns(), moment_ns), owner == kWriter);
  checked(at.run(admin::set_retention(at.cluster(), log.group, after)));
  if (after == before) return {};
  if (after.age_ns == Retention::kAll)
    return "it keeps entries of any age, so that the nodes' --retain-age does not take them at "
           "once";
  return fmt::format("its --retain-age is {} instead of {}, for the time in the backup",
                     age_text(after.age_ns), age_text(before.age_ns));
}

}  // namespace

Imported import_log(Store& store, const Manifest& manifest, const Plan& plan, GroupId source,
                    Endpoint& at, const std::string& name) {
  ImportTarget target(at, name);
  const LogAt& log = target.log();
  try {
    if (!plan.always.empty()) checked(at.run(admin::set_fsync(at.cluster(), log.group, true)));
    // The log can be larger than the disks.
    if (const auto& local = plan.logs.at(source).local) target.set_local_limits(*local);
    LogFeeder feeder(plan.logs.at(source), target);
    read_records(
        store, manifest, {0, manifest.whole_parts, plan.wrong_parts, {source}},
        [&](std::uint64_t number, const Record& record) { feeder.take(number, record); },
        [&](const std::string& damage) {
          if (!std::ranges::contains(plan.damage, damage))
            throw Failure("the backup changed while it was restored: " + damage);
        });
    feeder.finish();
    Imported imported{log.group, feeder.entries()};
    if (std::string note = give_properties(log, feeder.properties(), plan.moment_ns); !note.empty())
      imported.notes.push_back(std::move(note));
    (void)at.run(hand_over(log));
    checked(at.run(admin::set_name(at.cluster(), log.group, name)));
    return imported;
  } catch (const Failure& why) {
    throw Failure(fmt::format("{}. Group {} has no name yet, and the same command goes on with it",
                              why.what(), log.group.value()));
  }
}

}  // namespace sluice::tools::backup
