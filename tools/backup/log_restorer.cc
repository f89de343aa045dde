#include "tools/backup/log_restorer.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "engine/group/groups.h"
#include "engine/group/writer_rules.h"
#include "tools/cli/errors.h"
#include "tools/objects/file.h"
#include "wire/check.h"
#include "wire/checksum.h"
#include "wire/control.h"
#include "wire/copy_notes.h"
#include "wire/gaps.h"

namespace sluice::tools::backup {
namespace {

BatchView no_op(Bytes& buffer, ProducerId producer = kNoProducer) {
  buffer.resize(BatchBuilder::size_for(0));
  BatchBuilder builder(buffer, {.kind = BatchKind::kNoop, .producer = producer});
  SLUICE_CHECK(builder.append({}));
  return builder.finish();
}

/// The plan has applied the trims. Other batches of their kind are rules of the group. A no-op can
/// be a count mark, or stand for many lost entries. Of the notes of a copy, only its claim and
/// its gaps count.
bool matters_to_new_cluster(BatchView batch) {
  return is_of_clients(batch) ||
         (batch.kind() == BatchKind::kNoop &&
          (batch.producer() == kNoProducer || batch.producer() == kCopyClaim ||
           batch.producer() == kGapProducer)) ||
         (batch.kind() == BatchKind::kTrim && trim_target(batch) == Index{});
}

}  // namespace

LogRestorer::LogRestorer(GroupId group, const LogPlan& plan, Stream& stream,
                         const std::string& data_dir, bool is_held)
    : group_(group),
      plan_(plan),
      stream_(stream),
      data_dir_(data_dir),
      is_held_(is_held),
      producers_(group::snapshot_producers_max(group::snapshot_bytes_max(stream.options()) -
                                               group::kMembersBytesMax)) {
  members_.has_state = plan.snapshot_record != 0 && !plan.is_compacted;
}

void LogRestorer::take(std::uint64_t number, const Record& record) {
  takes_pieces_ |= is_held_ && number == plan_.snapshot_record;
  if (takes_pieces_) return take_piece(record);
  note_tokens(record);
  if (number >= plan_.end_record) return;
  if (number < plan_.start_record) {
    if (plan_.follows_damage) take_before_damage(record);
    return;
  }
  if (number == plan_.start_record && !plan_.follows_damage) return take_start(record);
  if (record.kind != Record::Kind::kBatches) return;
  if (number == plan_.start_record) {
    end_ = assumed_start(BatchView::trusted(record.bytes));
    data_end_ = {end_.prev_index, end_.prev_term};
  }
  for (const BatchView batch : batches_in(record.bytes)) {
    if (batch.first_index() > plan_.last) return;
    note_writer(batch);
    if (batch.last_index() < plan_.first) {
      remember(batch);
    } else {
      write(batch);
    }
  }
}

void LogRestorer::take_start(const Record& record) {
  const auto found = group::decode_remembered(record.bytes, producers_);
  if (!found)
    throw Failure(
        fmt::format("the start of group {} needs a newer version of Sluice", group_.value()));
  end_ = record.point;
  writer_ = producers_.open_writer();
  members_.config = found->members.config;
  members_.has_state |= found->members.has_state;
  members_.compacted_from = found->members.compacted_from;
  members_.machine_version = found->members.machine_version;
  data_end_ = found->data_end.value_or(group::DataEnd{end_.prev_index, end_.prev_term});
  counts_ = group::DataCounts(end_.prev_index, found->members.without_data, data_end_);
}

/// The retention probably still holds. The producers do not: lost entries have advanced them. The
/// lost entries count as data.
void LogRestorer::take_before_damage(const Record& record) {
  if (record.kind == Record::Kind::kStart) {
    group::ProducerTable producers(1);
    if (const auto found = group::decode_remembered(record.bytes, producers)) {
      members_.config = found->members.config;
      members_.machine_version = found->members.machine_version;
      members_.compacted_from = found->members.compacted_from;
      counts_ = group::DataCounts(record.point.prev_index, found->members.without_data,
                                  {record.point.prev_index, record.point.prev_term});
    }
  }
  if (record.kind != Record::Kind::kBatches) return;
  for (const BatchView batch : batches_in(record.bytes)) {
    count(batch);
    members_.machine_version = std::max(members_.machine_version, machine_version_of(batch));
    if (const auto change = config_change_of(batch)) members_.config.apply(*change);
  }
}

void LogRestorer::count(BatchView batch) {
  if (const auto mark = control_as<CompactionMark>(batch)) members_.compacted_from = mark->from;
  counts_.add(batch);
  counts_.trim_to(batch.last_index().next());
}

void LogRestorer::remember(BatchView batch) {
  count(batch);
  end_ = end_of(batch);
  producers_.add(batch, batch.last_index());
  if (batch.kind() == BatchKind::kData) data_end_ = {batch.last_index(), batch.term()};
  members_.machine_version = std::max(members_.machine_version, machine_version_of(batch));
  if (const auto change = config_change_of(batch)) members_.config.apply(*change);
}

/// Records count too, because damage may have taken the opening of their writer.
void LogRestorer::note_writer(BatchView batch) {
  if (batch.producer() != kWriterProducer || batch.producer_epoch() == kNoEpoch) return;
  const bool closes = batch.kind() == BatchKind::kEpoch && batch.first_sequence() == kNoWriter;
  writer_ = closes ? std::nullopt : std::optional(batch.producer_epoch());
}

/// Also the records that the new log does not get have given tokens.
void LogRestorer::note_tokens(const Record& record) {
  if (record.kind != Record::Kind::kBatches) return;
  for (const BatchView batch : batches_in(record.bytes)) {
    if (const auto change = config_change_of(batch); change && change->tenure)
      last_token_ = std::max(last_token_, change->tenure->last_token);
  }
}

void LogRestorer::rename(const std::string& name) {
  const StoredConfig& now = config();
  if (now.naming.name == name) return;
  renaming_ = ConfigRecord{.naming = Naming{name, now.naming.version + 1}};
  if (now.owner.kind == GroupOwner::Kind::kSpare) renaming_->owner = GroupOwner{};
}

void LogRestorer::begin() {
  if (!begun_) config_ = members_.config;
  if (std::exchange(begun_, true) || end_.prev_index == Index{} || !is_held_) return;
  members_.without_data = counts_.without_data_below(end_.prev_index.next(), end_.prev_index);
  stream_.begin_log(
      group_, end_,
      group::encode_remembered(members_, producers_, end_.prev_index.next(), data_end_,
                               group::snapshot_bytes_max(stream_.options())));
  producers_ = producers_.empty_copy();
  if (end_.prev_index == plan_.snapshot_index) snapshot_.position = end_;
}

void LogRestorer::write(BatchView batch) {
  begin();
  if (const auto change = config_change_of(batch)) config_.apply(*change);
  Bytes other, sealed;
  BatchView content = batch;
  Sequence sequence = batch.first_sequence();
  if (old_start_.take(batch)) {
    content = no_op(other, kGapProducer);
    sequence = kUnknownRecord;
  } else if (!matters_to_new_cluster(batch)) {
    content = no_op(other);
  } else if (batch.last_index() > plan_.last) {
    content = first_entries(batch, plan_.last - end_.prev_index, other);
  }
  content = reseal(
      content, {stream_.options().cluster, group_, batch.term(), end_, sequence, time_of(batch)},
      sealed);
  if (is_held_) stream_.append(content);
  end_ = end_of(content);
  end_ns_ = time_of(content);
  if (end_.prev_index == plan_.snapshot_index) snapshot_.position = end_;
}

void LogRestorer::write_entry(const ControlEntry& entry) {
  Bytes buffer(BatchBuilder::size_for(entry.bytes.size()));
  BatchBuilder builder(buffer, {.kind = entry.kind, .first_sequence = entry.first_sequence});
  SLUICE_CHECK(builder.append(entry.bytes));
  write_own(builder.finish(), end_ns_);
}

/// The backup may lack records of the writer, or the opening of its successor.
void LogRestorer::close_writer() {
  const group::WriterEpoch closing(stream_.options().cluster, group_, *writer_, kNoWriter);
  // `sluice copy` takes this batch along, and a copy needs a time.
  write_own(closing.batch(), std::max<std::uint64_t>(end_ns_, 1));
}

void LogRestorer::write_own(BatchView unsealed, std::uint64_t time_ns) {
  Bytes sealed;
  const BatchView batch =
      reseal(unsealed,
             {stream_.options().cluster, group_, std::max(end_.prev_term, Term(1)), end_,
              unsealed.first_sequence(), time_ns},
             sealed);
  if (is_held_) stream_.append(batch);
  end_ = end_of(batch);
}

Point LogRestorer::finish(const raft::Configuration* members) {
  if (end_.prev_index != plan_.last) throw Failure("the backup changed while it was restored");
  begin();
  if (writer_) close_writer();
  if (renaming_) write_entry(encode_control(*renaming_));
  if (const std::uint64_t last = std::max(last_token_, members_.config.tenure.last_token);
      last != 0)
    write_entry(encode_control(ConfigRecord{.tenure = tenure_after_loss(last)}));
  if (members != nullptr)
    write_entry({.kind = BatchKind::kConfiguration, .bytes = group::encode(*members)});
  if (!is_held_) return end_;
  if (end_.prev_term != Term{}) stream_.set_term(group_, end_.prev_term);
  if (plan_.snapshot_record != 0) finish_snapshot();
  return end_;
}

std::string LogRestorer::snapshot_path() const {
  return data_dir_ + "/snapshots/" + segments::snapshot_name(group_, plan_.snapshot_index);
}

void LogRestorer::take_piece(const Record& record) {
  if (record.number == 0) objects::make_directory(data_dir_ + "/snapshots");
  objects::File(snapshot_path(), O_WRONLY | O_CREAT)
      .write(record.bytes, segments::kSnapshotContentOffset + record.number);
  if (!record.bytes.empty()) piece_checksums_.push_back(checksum(record.bytes));
  snapshot_.size_bytes = record.size_bytes;
  takes_pieces_ = piece_checksums_.size() < piece_count(record.size_bytes);
}

/// The header comes last: it names a batch of the new log by its checksum.
void LogRestorer::finish_snapshot() {
  if (takes_pieces_ || snapshot_.position.prev_index != plan_.snapshot_index)
    throw Failure(fmt::format("the snapshot of group {} does not fit its log", group_.value()));
  snapshot_.origin = std::max<std::uint64_t>(stream_.options().cluster.value(), 1);
  snapshot_.group = group_;
  snapshot_.content_checksum = content_checksum(piece_checksums_);
  Bytes header(segments::kSnapshotContentOffset);
  segments::write_snapshot_header(header, snapshot_);
  const objects::File file(snapshot_path(), O_WRONLY);
  file.write(std::as_bytes(std::span(piece_checksums_)),
             segments::snapshot_sums_offset(snapshot_.size_bytes));
  file.write(header, 0);
  file.sync();
  objects::File(data_dir_ + "/snapshots", O_RDONLY).sync();
}

}  // namespace sluice::tools::backup
