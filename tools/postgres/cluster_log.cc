#include "tools/postgres/cluster_log.h"

#include <fmt/format.h>

#include <limits>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/client/answers.h"

namespace sluice::postgres {
namespace {

/// The first owner. When its epochs are used up, the next id goes on.
constexpr std::uint64_t kOwnerFirst = 0x7067'0000'0000;  // "pg"
/// Never used to append: an id that has it is closed.
constexpr ProducerEpoch kEpochClosed(std::numeric_limits<std::uint16_t>::max());

constexpr std::uint64_t kCallTag = 0;  // of everything but the owner's appends
constexpr int kOwnedShift = 40;
/// An answer holds one batch at least, however large. A few bytes more bring the entries that the
/// cluster appends for itself, which are skipped.
constexpr std::uint32_t kProbeBytes = 4096;
constexpr std::uint32_t kReadWaitMs = 1000;

}  // namespace

ClusterLog::ClusterLog(const tools::ClusterOptions& options, GroupId group, Content content)
    : group_(group), content_(content), timeout_ms_(options.timeout_ms), loop_(options, *this) {}

template <class Outcome>
Outcome ClusterLog::wait_for(std::optional<Outcome>& answer) {
  while (!answer) {
    if (loop_.stopped()) throw tools::Stopped();
    loop_.turn();
  }
  return *std::exchange(answer, std::nullopt);
}

void ClusterLog::fail(const char* what, Errc code) {
  const bool passing = is_unknown(code) || code == Errc::kUnreachable ||
                       code == Errc::kOverloaded || code == Errc::kNoSpace ||
                       code == Errc::kNotLeader || code == Errc::kDamaged;
  const std::string why =
      fmt::format("{} of group {}: {}{}", what, group_.value(),
                  is_unknown(code) ? "the cluster does not answer in time" : tools::explain(code),
                  loop_.refusal());
  if (passing) throw Interrupted(why);
  throw tools::Failure(why);
}

// --- reading -------------------------------------------------------------------------------------

client::LogEndOutcome ClusterLog::find_end(ProducerId producer) {
  log_end_.reset();
  loop_.client().log_end(
      kCallTag,
      {.group = group_, .producer = producer, .with_epochs = true, .timeout_ms = timeout_ms_});
  client::LogEndOutcome end = wait_for(log_end_);
  if (end.code != Errc::kOk) fail("the end", end.code);
  return end;
}

std::optional<LogRecord> ClusterLog::last() {
  end_ = find_end(kNoProducer).data_index;
  if (end_ == Index{}) return {};
  std::vector<LogRecord> records = read(end_, 1);
  if (records.empty()) return {};
  const stored::Body type = records.front().record().body_type();
  const bool is_wal =
      type == stored::Body::Wal || type == stored::Body::Mark || type == stored::Body::Claim;
  if (is_wal != (content_ == Content::kWal))
    throw tools::Failure(fmt::format("group {} holds {}: check --group and --backup-group",
                                     group_.value(), is_wal ? "the log" : "backups"));
  return std::move(records.front());
}

std::vector<LogRecord> ClusterLog::read(Index from, std::uint32_t count) {
  const std::uint64_t give_up_ns = loop_.io().now_ns() + std::uint64_t{timeout_ms_} * 1'000'000;
  if (from > end_) return {};
  if (read_from_ != from || wanted_ != count) ask(from, count);
  while (true) {
    while (!read_done_) {
      if (loop_.stopped()) throw tools::Stopped();
      loop_.turn();
    }
    read_from_ = {};
    if (read_.code == Errc::kTrimmed) {
      read_next_ = read_.first_index;
    } else if (read_.code != Errc::kOk) {
      fail("a part", read_.code);
    }
    if (bad_index_ != Index{})
      throw tools::Failure(fmt::format(
          "group {} holds something else: the entry at index {} is no part of a database's log",
          group_.value(), bad_index_.value()));
    if (!records_.empty() || read_next_ > end_) break;
    if (loop_.io().now_ns() > give_up_ns) fail("a part", Errc::kTimeout);
    ask(read_next_, count);
  }
  std::vector<LogRecord> records = std::exchange(records_, {});
  // Who reads many records reads on: the answer travels while these are used.
  if (count > 1 && read_next_ <= end_) {
    ask(read_next_, count);
    loop_.wake();
    loop_.turn();
  }
  return records;
}

void ClusterLog::ask(Index from, std::uint32_t count) {
  client::ReadOptions read;
  read.group = group_;
  read.from = from;
  read.count_max = std::max(count, 1000u);
  read.bytes_max = count == 1 ? kProbeBytes : 0;
  read.timeout_ms = timeout_ms_;
  read.wait_ms = std::min(kReadWaitMs, timeout_ms_ / 2);
  records_.clear();
  read_from_ = read_next_ = from;
  wanted_ = count;
  bad_index_ = {};
  read_done_ = false;
  loop_.client().read(++read_tag_, read);
}

void ClusterLog::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  if (tag != read_tag_) return;  // nobody waits for it any more
  read_done_ = true;
  read_.code = outcome.code;
  read_.first_index = outcome.first_index;
  for (const client::Entry& entry : outcome.entries) {
    if (records_.size() == wanted_ || entry.index > end_) return;
    read_next_ = entry.next();
    if (entry.internal) continue;
    std::optional<LogRecord> record = LogRecord::decode(entry.index, entry.data);
    if (!record) {
      bad_index_ = entry.index;
      return;
    }
    records_.push_back(std::move(*record));
  }
}

void ClusterLog::on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) {
  log_end_ = outcome;
}

// --- writing -------------------------------------------------------------------------------------

client::AppendOutcome ClusterLog::begin_epoch(ProducerId producer, ProducerEpoch epoch) {
  epoch_begun_.reset();
  loop_.client().begin_epoch(kCallTag, {.group = group_,
                                        .producer = producer,
                                        .epoch = epoch,
                                        .first = Sequence(1),
                                        .fence = true,
                                        .timeout_ms = timeout_ms_});
  return wait_for(epoch_begun_);
}

void ClusterLog::own() {
  (void)last();                   // or a wrong number would end the owner of another log
  constexpr int kTriesMax = 100;  // others may want it as well
  ProducerId id(kOwnerFirst);
  for (int i = 0; i < kTriesMax;) {
    const client::LogEndOutcome end = find_end(id);
    const ProducerEpoch newest = end.producer ? end.producer->epoch : kNoEpoch;
    if (newest == kEpochClosed) {
      id = ProducerId(id.value() + 1);
      continue;
    }
    ++i;
    const ProducerEpoch next(static_cast<std::uint16_t>(newest.value() + 1));
    const client::AppendOutcome begun = begin_epoch(id, next);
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
  loop_.client().append(owned_ << kOwnedShift, append, record);
}

void ClusterLog::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  if (tag == kCallTag) {
    epoch_begun_ = outcome;
  } else if (tag != owned_ << kOwnedShift) {
    return;  // of an ownership that was given up
  } else if (outcome.status == client::Status::kOk && !failed_) {
    ++committed_;
  } else if (!failed_) {
    failed_ = outcome;
  }
}

void ClusterLog::turn() {
  if (loop_.stopped()) throw tools::Stopped();
  loop_.turn();
  if (!failed_) return;
  const Errc code = std::exchange(failed_, std::nullopt)->code;
  ++owned_;  // further outcomes are of an ownership that has ended
  if (code == Errc::kFenced)
    throw Fenced("another receiver, or a server that took the database over, owns the log now");
  throw Interrupted(tools::explain(code));
}

// --- trimming ------------------------------------------------------------------------------------

void ClusterLog::trim(Index first) {
  trimmed_.reset();
  loop_.client().trim(kCallTag, group_, first, timeout_ms_);
  const client::TrimOutcome outcome = wait_for(trimmed_);
  if (outcome.code != Errc::kOk) fail("a trim", outcome.code);
}

void ClusterLog::on_trim(std::uint64_t, const client::TrimOutcome& outcome) { trimmed_ = outcome; }

}  // namespace sluice::postgres
