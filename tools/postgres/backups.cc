#include "tools/postgres/backups.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "tools/cli/errors.h"

namespace sluice::postgres {
namespace {

constexpr std::uint32_t kBackupsReadAhead = 1000;

void read_files(const std::filesystem::path& directory, const BackupReceiver& to) {
  std::vector<std::filesystem::path> files;
  for (const auto& entry : std::filesystem::directory_iterator(directory))
    files.push_back(entry.path());
  std::ranges::sort(files);
  std::vector<char> buffer(1u << 20);
  for (const auto& path : files) {
    to.begin(path.filename().string());
    std::ifstream file(path, std::ios::binary);
    while (file.read(buffer.data(), static_cast<std::streamsize>(buffer.size())) ||
           file.gcount() > 0) {
      to.data(std::as_bytes(std::span(buffer.data(), static_cast<std::size_t>(file.gcount()))));
    }
    if (!file.eof()) throw tools::Failure(fmt::format("reading {} failed", path.string()));
  }
}

}  // namespace

std::vector<LogRecord> list_backups(Log& log) {
  std::vector<LogRecord> backups;
  std::optional<LogRecord> record = log.last();
  while (record) {
    const Index previous(record->record().previous());
    if (record->record().body_as_BackupEnd() != nullptr) backups.push_back(std::move(*record));
    record.reset();
    if (previous == Index{}) break;
    std::vector<LogRecord> found = log.read(previous, 1);
    // Otherwise it was trimmed, and those before it as well.
    if (!found.empty() && found.front().index() == previous) record = std::move(found.front());
  }
  // A trim keeps what shares a batch with the first record of a backup.
  const std::vector<LogRecord> first = log.read(Index(1), 1);
  if (!first.empty()) {
    std::erase_if(backups, [&](const LogRecord& backup) {
      return backup.record().body_as_BackupEnd()->begin_index() < first.front().index().value();
    });
  }
  std::ranges::reverse(backups);
  return backups;
}

std::vector<LogRecord> usable_backups(Log& backups, WalReader& log) {
  std::vector<LogRecord> usable = list_backups(backups);
  if (!log.last()) return {};
  const WalPosition since = log.whole_since();
  std::erase_if(usable, [&](const LogRecord& backup) {
    const Lsn end(backup.record().body_as_BackupEnd()->end_lsn());
    return backup.system() != log.last()->system() || backup.begin() < since ||
           !log.includes({backup.timeline(), end});
  });
  return usable;
}

bool needs_archive(const LogRecord& backup, const WalReader& log) {
  return log.first() && log.first()->begin() > backup.begin();
}

void read_backup(Log& log, const LogRecord& backup, const BackupReceiver& to) {
  const stored::BackupEnd& end = *backup.record().body_as_BackupEnd();
  if (end.directory() != nullptr && end.directory()->size() > 0)
    return read_files(end.directory()->str(), to);
  Index next(end.begin_index());
  std::uint64_t size_bytes = 0;
  while (next < backup.index()) {
    const std::vector<LogRecord> records = log.read(next, kBackupsReadAhead);
    if (records.empty()) break;
    for (const LogRecord& record : records) {
      next = record.index().next();
      const stored::BackupData* const data = record.record().body_as_BackupData();
      if (data == nullptr || record.index() > backup.index()) continue;
      if (data->file() != nullptr) to.begin(data->file()->str());
      to.data(std::as_bytes(std::span(data->data()->data(), data->data()->size())));
      size_bytes += data->data()->size();
    }
  }
  if (size_bytes != end.size_bytes())
    throw tools::Failure(fmt::format("the backup '{}' is not whole in the log: {} of {} bytes",
                                     end.label()->string_view(), size_bytes, end.size_bytes()));
}

}  // namespace sluice::postgres
