#include "engine/names/directory_log.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace sluice::names {
namespace {
constexpr ProducerEpoch kKeeperEpoch{1};
constexpr std::uint32_t kPageBytesMax = 256u << 10;
}  // namespace

DirectoryLog::DirectoryLog(admin::Cluster& cluster, const Host& host, GroupId group)
    : cluster_(cluster),
      host_(host),
      group_(group),
      producer_(1 + cluster.io().random() % (kProducerIdMax / 2)) {
  cluster.client().act_as(group, client::Sender::kOwner);
}

Task<Outcome<void>> DirectoryLog::load() {
  client::ReadOptions next{.group = group_, .bytes_max = kPageBytesMax};
  for (;;) {
    const admin::Read read = co_await cluster_.read(next);
    // Every start of the log lies before a whole checkpoint.
    if (read.code == Errc::kTrimmed && end_.index == Index{} && read.first_index > next.from) {
      next.from = read.first_index;
      continue;
    }
    if (read.code != Errc::kOk) co_return cluster_.failure(group_, read.code);
    for (const client::Entry& entry : read.entries) {
      next.from = entry.next();
      if (entry.internal) continue;
      std::optional<Page> page = decode_page(entry.data);
      if (!page) co_return admin::refusal(Errc::kBadContent, "the directory has a foreign entry");
      spares_ = std::move(page->spares);
      for (const Record& record : page->records) directory_.apply(record);
      records_logged_ += page->records.size() + 1;
      end_.index = entry.index;
      end_.term = entry.term;
    }
    if (next.from > read.commit_index) co_return Outcome<void>();
  }
}

void DirectoryLog::put(std::string name, Entry entry) {
  entry.change = ++changes_made_;
  unstored_.push_back({std::move(name), entry});
  directory_.apply(unstored_.back());
}

void DirectoryLog::drop(std::string name, Entry entry) {
  entry.standing = Standing::kFree;
  put(std::move(name), entry);
}

Task<Outcome<void>> DirectoryLog::flush() {
  if (!has_changes()) co_return co_await verify();
  const std::uint64_t changes = changes_wanted_ = changes_made_, refusals = refusals_;
  if (!appends_ && !failure_) pages_ = append_pages();
  while (!failure_ && changes_stored_ < changes) {
    if (refusals_ != refusals) co_return cluster_.failure(group_, Errc::kNoSpace);
    co_await page_end_.wait();
  }
  if (failure_) co_return std::unexpected(*failure_);
  co_return Outcome<void>();
}

Task<Outcome<void>> DirectoryLog::verify() {
  const std::uint64_t check = checks_wanted_ = checks_begun_ + 1;
  if (!is_checking_ && !failure_) checks_ = run_checks();
  while (!failure_ && checks_done_ < check) co_await check_end_.wait();
  if (failure_) co_return std::unexpected(*failure_);
  co_return Outcome<void>();
}

/// Another keeper goes on, so clients ask again.
void DirectoryLog::fail(Errc code) {
  if (!failure_) failure_ = {Errc::kTimeout, cluster_.failure(group_, code).error().message};
}

Task<> DirectoryLog::append_pages() {
  appends_ = true;
  while (!failure_ && changes_stored_ < changes_wanted_) {
    const Errc code = co_await append_page();
    is_full_ = code == Errc::kNoSpace;
    if (is_full_) {
      ++refusals_;
      changes_wanted_ = changes_stored_;
    } else if (code != Errc::kOk) {
      fail(code);
    }
    page_end_.wake_all();
  }
  appends_ = false;
}

/// A check waits for no page that has not landed: on a full disk, that takes a whole time-out.
Task<> DirectoryLog::run_checks() {
  is_checking_ = true;
  while (!failure_ && checks_begun_ < checks_wanted_) {
    ++checks_begun_;
    const Index known = end_.index;
    const client::LogEndOutcome end = co_await cluster_.log_end(group_);
    // It may have overtaken the answer to this keeper's own page.
    if (end.data_index > end_.index && appends_) co_await page_end_.wait();
    if (end.code != Errc::kOk) fail(end.code);
    if (end.data_index < known || end.data_index > end_.index) fail(Errc::kConflict);
    ++checks_done_;
    check_end_.wake_all();
  }
  is_checking_ = false;
}

Task<Errc> DirectoryLog::append_page() {
  const auto code_of = [](const client::AppendOutcome& outcome) {
    return outcome.status == client::Status::kUnknown ? Errc::kTimeout : outcome.code;
  };
  if (!next_) {
    const client::EpochOptions epoch{.group = group_, .producer = producer_, .epoch = kKeeperEpoch};
    const client::AppendOutcome begun = co_await cluster_.begin_epoch(epoch);
    if (begun.status != client::Status::kOk) co_return code_of(begun);
    next_ = Sequence{};
  }
  const std::size_t bytes_max = std::min(host_.batch_bytes_max() / 2, kPageBytesMax);
  std::vector<Record> records;
  for (std::size_t size_bytes = 0; records.size() < unstored_.size() && size_bytes < bytes_max;) {
    records.push_back(unstored_[records.size()]);
    size_bytes += records.back().size_bytes();
  }
  const std::uint64_t changes =
      records.size() == unstored_.size() ? changes_made_ : changes_stored_ + records.size();
  const std::vector<std::byte> page = encode_page(spares_, records);
  const client::AppendOptions options{.group = group_,
                                      .producer = producer_,
                                      .sequence = *next_,
                                      .epoch = kKeeperEpoch,
                                      .condition = end_};
  const client::AppendOutcome outcome = co_await cluster_.append(options, page);
  if (outcome.status != client::Status::kOk) co_return code_of(outcome);
  next_ = next_->next();
  end_.index = outcome.index;
  end_.term = outcome.term;
  unstored_.erase(unstored_.begin(), unstored_.begin() + std::ssize(records));
  records_logged_ += records.size() + 1;
  changes_stored_ = changes;
  co_return Errc::kOk;
}

/// A name has two records, and up to two pages. So steady creations write each name about once
/// more.
bool DirectoryLog::needs_checkpoint() const {
  constexpr std::uint64_t kSlackRecords = 256;
  return records_logged_ > 3 * directory_.entries().size() + kSlackRecords;
}

Task<Outcome<void>> DirectoryLog::checkpoint() {
  constexpr std::size_t kStepRecords = 1024;  // creations go on between the steps
  const Index first = end_.index.next();
  const std::uint64_t records_before = records_logged_;
  const Directory::Entries& entries = directory_.entries();
  (void)change_spares();
  std::string after;
  for (bool has_more = true; has_more;) {
    auto at = entries.upper_bound(after);
    for (std::size_t i = 0; i < kStepRecords && at != entries.end(); ++i, ++at) {
      unstored_.push_back({at->first, at->second});
      ++changes_made_;
    }
    has_more = at != entries.end();
    if (has_more) after = unstored_.back().name;
    Outcome<void> stored = co_await flush();
    if (!stored) co_return stored;
  }
  const client::TrimOutcome trimmed = co_await cluster_.trim(group_, first);
  if (trimmed.code != Errc::kOk) co_return cluster_.failure(group_, trimmed.code);
  records_logged_ -= records_before;
  co_return Outcome<void>();
}

}  // namespace sluice::names
