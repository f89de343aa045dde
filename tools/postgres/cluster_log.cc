#include "tools/postgres/cluster_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "tools/cli/errors.h"
#include "wire/control.h"

namespace sluice::postgres {
namespace {

/// Never used to append: an id that has it is closed.
constexpr ProducerEpoch kEpochClosed(std::numeric_limits<std::uint16_t>::max());

/// An answer holds one batch at least, however large. A few bytes more bring the entries that the
/// cluster appends for itself, which are skipped.
constexpr std::uint32_t kProbeBytes = 4096;
constexpr std::uint32_t kReadWaitMs = 1000;

/// A group that PostgreSQL never owned holds something else if it ends with so many other entries.
constexpr std::uint64_t kForeignEntriesMax = 4096;

}  // namespace

ClusterLog::ClusterLog(const tools::ClusterOptions& options, GroupId group, Content content)
    : group_(group), content_(content), link_(options, this) {}

void ClusterLog::fail(const char* what, Errc code) {
  const bool passing = is_unknown(code) || code == Errc::kUnreachable ||
                       code == Errc::kOverloaded || code == Errc::kNoSpace ||
                       code == Errc::kNotLeader || code == Errc::kDamaged ||
                       code == Errc::kVersionInactive;
  const std::string why =
      fmt::format("{} of group {}: {}{}", what, group_.value(),
                  is_unknown(code) ? "the cluster does not answer in time" : admin::explain(code),
                  link_.refusal());
  if (passing) throw Interrupted(why);
  throw tools::Failure(why);
}

// --- reading -------------------------------------------------------------------------------------

client::LogEndOutcome ClusterLog::find_end(ProducerId producer) {
  client::LogEndOutcome end = link_.run(
      link_.cluster().log_end({.group = group_, .producer = producer, .with_epochs = true}));
  if (end.code != Errc::kOk) fail("the end", end.code);
  return end;
}

std::optional<LogRecord> ClusterLog::last() {
  end_ = find_end(kNoProducer).data_index;
  std::optional<LogRecord> record = find_last();
  if (!record) return {};
  const stored::Body type = record->record().body_type();
  const bool is_wal =
      type == stored::Body::Wal || type == stored::Body::Mark || type == stored::Body::Claim;
  if (is_wal != (content_ == Content::kWal))
    throw tools::Failure(fmt::format("group {} holds {}: check --group and --backup-group",
                                     group_.value(), is_wal ? "the log" : "backups"));
  return record;
}

/// Others could append to the group before it had an owner. So this looks back in growing steps,
/// and moves `end_` before their entries.
std::optional<LogRecord> ClusterLog::find_last() {
  has_foreign_ = false;
  for (std::uint64_t width = 1; end_ != Index{}; width *= 2) {
    if (width == kForeignEntriesMax && !find_end(kPostgresProducer).producer) break;
    const Index from(end_.value() - std::min(width, end_.value()) + 1);
    std::optional<LogRecord> last;
    for (Index next = from; next <= end_; next = last->index().next()) {
      std::vector<LogRecord> records = read(next, width == 1 ? 1 : 1000);
      if (records.empty()) break;
      last = std::move(records.back());
    }
    end_ = last ? last->index() : Index(from.value() - 1);
    if (last || !has_foreign_) return last;  // Without either, the rest is trimmed.
  }
  if (!has_foreign_) return {};
  throw tools::Failure(fmt::format(
      "group {} holds something else than a database's log: check --group and --backup-group",
      group_.value()));
}

std::vector<LogRecord> ClusterLog::read(Index from, std::uint32_t count) {
  std::optional<admin::Retry> time;  // since the last progress
  for (Index asked; from <= end_;) {
    if (std::exchange(asked, from) != from || !time) time.emplace(link_.cluster());
    if (read_from_ != from || wanted_ != count) ask(from, count);
    read_from_ = {};
    std::vector<LogRecord> records = records_in(link_.run(std::move(reading_)), count, from);
    if (records.empty()) {
      if (from == asked && time->is_over()) fail("a part", Errc::kTimeout);
      continue;
    }
    // Who reads many records reads on: the answer travels while these are used.
    if (count > 1 && from <= end_) {
      ask(from, count);
      link_.wake();
      link_.turn();
    }
    return records;
  }
  return {};
}

void ClusterLog::ask(Index from, std::uint32_t count) {
  admin::Cluster& cluster = link_.cluster();
  read_from_ = from;
  wanted_ = count;
  reading_ = cluster.read({.group = group_,
                           .from = from,
                           .count_max = std::max(count, 1000u),
                           .bytes_max = count == 1 && !has_foreign_ ? kProbeBytes : 0,
                           .wait_ms = std::min(kReadWaitMs, cluster.timeout_ms() / 2),
                           .level = client::ReadLevel::kCommitted});
}

std::vector<LogRecord> ClusterLog::records_in(const admin::Read& answer, std::uint32_t count,
                                              Index& next) {
  if (answer.code == Errc::kTrimmed) {
    next = answer.first_index;
  } else if (answer.code != Errc::kOk) {
    fail("a part", answer.code);
  }
  std::vector<LogRecord> records;
  for (const client::Entry& entry : answer.entries) {
    if (records.size() == count || entry.index > end_) break;
    next = entry.next();
    if (entry.internal) continue;
    std::optional<LogRecord> record = LogRecord::decode(entry.index, entry.data);
    has_foreign_ |= !record;
    if (record) records.push_back(std::move(*record));
  }
  return records;
}

// --- writing -------------------------------------------------------------------------------------

/// The fence of the first id also makes PostgreSQL the group's owner (wire/control.h).
void ClusterLog::own() {
  (void)last();                       // or a wrong number would end the owner of another log
  constexpr int kTriesMax = 100;      // others may want it as well
  ProducerId id = kPostgresProducer;  // when its epochs are used up, the next id goes on
  for (int i = 0; i < kTriesMax;) {
    const client::LogEndOutcome end = find_end(id);
    const ProducerEpoch newest = end.producer ? end.producer->epoch : kNoEpoch;
    if (newest == kEpochClosed) {
      id = ProducerId(id.value() + 1);
      continue;
    }
    ++i;
    const ProducerEpoch next(static_cast<std::uint16_t>(newest.value() + 1));
    const client::AppendOutcome begun = link_.run(link_.cluster().begin_epoch(
        {.group = group_, .producer = id, .epoch = next, .first = Sequence(1), .fence = true}));
    if (begun.status != client::Status::kOk) {
      if (begun.code == Errc::kFenced || begun.status == client::Status::kUnknown) continue;
      fail("the ownership", begun.code);
    }
    if (next == kEpochClosed) continue;
    owner_ = id;
    epoch_ = next;
    ++owned_;
    next_ = Sequence(1);
    committed_ = 0;
    failed_.reset();
    return;
  }
  fail("the ownership", Errc::kTimeout);
}

void ClusterLog::append(std::span<const std::byte> record) {
  client::AppendOptions append;
  append.group = group_;
  append.producer = owner_;
  append.epoch = epoch_;
  append.sequence = next_;
  append.timeout_ms = kAppendTimeoutMs;
  next_ = next_.next();
  link_.client().append(owned_, append, record);
}

void ClusterLog::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  if (tag != owned_) return;  // of an ownership that was given up
  if (outcome.status == client::Status::kOk && !failed_) {
    ++committed_;
  } else if (!failed_) {
    failed_ = outcome;
  }
}

void ClusterLog::turn() {
  if (link_.stopped()) throw tools::Stopped();
  link_.turn();
  if (!failed_) return;
  const Errc code = std::exchange(failed_, std::nullopt)->code;
  ++owned_;  // further outcomes are of an ownership that has ended
  if (code == Errc::kFenced)
    throw Fenced("another receiver, or a server that took the database over, owns the log now");
  throw Interrupted(admin::explain(code));
}

// --- trimming ------------------------------------------------------------------------------------

void ClusterLog::trim(Index first) {
  link_.client().act_as(group_, client::Sender::kOwner);
  const client::TrimOutcome outcome = link_.run(link_.cluster().trim(group_, first));
  if (outcome.code != Errc::kOk) fail("a trim", outcome.code);
}

}  // namespace sluice::postgres
