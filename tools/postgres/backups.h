// The backups that a group holds, or knows of.
#pragma once

#include <functional>
#include <vector>

#include "tools/postgres/log.h"
#include "tools/postgres/wal_reader.h"

namespace sluice::postgres {

/// All complete backups, the oldest first. Each one is its BackupEnd record.
[[nodiscard]] std::vector<LogRecord> list_backups(Log& log);

/// Those that can be restored: of this database, without a gap behind them, and before no place at
/// which another server took over. The oldest first.
[[nodiscard]] std::vector<LogRecord> usable_backups(Log& backups, WalReader& log);

/// True if the log begins behind this usable backup, as after `expire --archived`. A recovery then
/// needs WAL from another archive.
[[nodiscard]] bool needs_archive(const LogRecord& backup, const WalReader& log);

/// Hands out the files of a backup, one after the other: `begin(name)`, then `data(bytes)`.
struct BackupReceiver {
  std::function<void(const std::string& file)> begin;
  std::function<void(std::span<const std::byte>)> data;
};
/// Throws Failure if a part is missing.
void read_backup(Log& log, const LogRecord& backup, const BackupReceiver& to);

}  // namespace sluice::postgres
