// sluice postgres restore: a data directory from a backup, which PostgreSQL then brings up to date.
#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "tools/cli/errors.h"
#include "tools/postgres/backups.h"
#include "tools/postgres/child.h"
#include "tools/postgres/cluster_log.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/protect.h"
#include "tools/postgres/recovery_target.h"
#include "tools/postgres/server_config.h"
#include "tools/postgres/take_over.h"
#include "tools/postgres/wal_reader.h"
#include "wire/shell_word.h"

namespace sluice::postgres {
namespace {

namespace fs = std::filesystem;
using tools::Failure;

/// Makes a directory for a server, or takes an empty one.
void make_directory(const fs::path& path) {
  std::error_code error;
  fs::create_directories(path, error);
  const bool is_empty = !error && fs::is_empty(path, error);
  if (!error && !is_empty) throw Failure(fmt::format("{} is not empty", path.string()));
  if (!error) fs::permissions(path, fs::perms::owner_all, error);
  if (error)
    throw Failure(fmt::format("{} cannot be made: {}. Make it as root, and give it to this user",
                              path.string(), error.message()));
}

using Tablespaces = std::vector<std::pair<std::string, fs::path>>;  // OID and directory

/// Unpacks the files of a backup: PostgreSQL sends tar archives.
class Unpacker {
 public:
  Unpacker(fs::path directory, const Tablespaces& tablespaces)
      : directory_(std::move(directory)), tablespaces_(tablespaces) {}

  void begin(const std::string& file) {
    finish();
    if (file == "backup_manifest") {
      manifest_.open(directory_ / file, std::ios::binary | std::ios::trunc);
      return;
    }
    fs::path target = directory_;
    for (const auto& [oid, path] : tablespaces_) {
      if (file == oid + ".tar") target = path;
    }
    tar_ = std::make_unique<Child>(
        std::vector<std::string>{"tar", "--extract", "--file=-", "--directory=" + target.string()},
        /*feed=*/true);
  }
  void write(std::span<const std::byte> bytes) {
    if (tar_) return tar_->write(bytes);
    manifest_.write(reinterpret_cast<const char*>(bytes.data()),
                    static_cast<std::streamsize>(bytes.size()));
  }
  void finish() {
    if (tar_ && tar_->finish() != 0) throw Failure("tar could not unpack the backup");
    tar_.reset();
    if (!manifest_.is_open()) return;
    manifest_.close();
    if (!manifest_) throw Failure("writing backup_manifest failed");
  }

 private:
  const fs::path directory_;
  const Tablespaces& tablespaces_;
  std::unique_ptr<Child> tar_;
  std::ofstream manifest_;
};

/// `sluice` starts faster than this program. It is beside it, if both are installed.
std::string program_of_wal_get() {
  const fs::path self = fs::read_symlink("/proc/self/exe");
  const fs::path sluice = self.parent_path() / "sluice";
  return fs::exists(sluice) ? shell_word(sluice.string()) + " postgres" : shell_word(self.string());
}

class Restore : public tools::Command {
 public:
  const char* name() const override { return "restore"; }
  const char* summary() const override {
    return "Makes a data directory from the newest backup that fits. A server that is started on "
           "it fetches the rest from the log, to the last commit. Without --take-over it is a "
           "copy: it archives nothing and runs no subscription, and the old server continues. With "
           "--take-over it replaces "
           "the old server.";
  }
  void declare(tools::OptionSet& options) override {
    declare_group_of_log(options, cluster_, lookup_, group_);
    declare_group_of_backups(options, lookup_, backup_group_);
    options.flag("take-over", take_over_,
                 "claim the log: commits of the old server are no longer acknowledged");
    options.text("target-time", target_time_, "TIME",
                 "stop there: '2026-12-18 16:00:00+00'; without an offset, in this machine's zone");
    options.text("target-lsn", target_lsn_, "LSN", "stop there: 16/B374D848");
    options.text("label", label_, "NAME",
                 "the backup to begin with; without it, the newest that fits");
    options.text("tablespaces", tablespaces_, "DIR",
                 "where tablespaces go, in a folder for each; without it, DIR.tablespaces");
    options.text(
        "archive-get", archive_get_, "COMMAND",
        "restore_command of another archive, for the WAL that 'expire --archived' has deleted");
    declare_receiver_name(options, receiver_);
    options.positional("DIR", directory_, "the new data directory: missing or empty");
    options.require("DIR");
  }

  int run(const tools::OptionSet& given) override {
    if (!take_over_) given.refuse_unused({"receiver-name"}, "without --take-over");
    if (receiver_.empty()) throw tools::UsageError("--receiver-name is empty");
    lookup_.resolve();
    if (!target_time_.empty() && !target_lsn_.empty())
      throw tools::UsageError("choose --target-time or --target-lsn");
    read_target();
    check_groups(group_, backup_group_);
    const fs::path directory = fs::absolute(directory_);
    if (::geteuid() == 0)
      fmt::print(stderr,
                 "sluice postgres restore: PostgreSQL does not run as root: give the directory to "
                 "its user before the start (chown -R)\n");

    ClusterLog backups(cluster_, GroupId(backup_group_), Content::kBackups);
    ClusterLog log(cluster_, GroupId(group_), Content::kWal);
    const LogRecord backup = choose(backups, log);
    // Before the claim: an old server that still works is not stopped for nothing.
    make_directory(directory);
    const Tablespaces tablespaces = make_tablespaces(backup, directory);
    // Before the recovery: what the old server acknowledged after it would be lost.
    if (take_over_) {
      const bool may_lose = target_.time_us || target_.lsn;
      fmt::print("the log is claimed at {}{}\n", to_string(claim_log(log, may_lose)),
                 may_lose ? "; commits behind the target are given up" : "");
    }
    unpack(backups, backup, directory, tablespaces);
    verify(directory, backup.record().body_as_BackupEnd()->version());
    configure({.directory = directory,
               .takes_over = take_over_,
               .receiver = receiver_,
               .restore_command = restore_command(),
               .target = target_},
              *backup.record().body_as_BackupEnd());
    fmt::print("restored backup {} to {}. Next: pg_ctl -D {} start{}\n",
               backup.record().body_as_BackupEnd()->label()->string_view(), directory.string(),
               shell_word(directory.string()),
               take_over_ ? ", and then sluice postgres receive" : " (with a port of its own)");
    return tools::kExitOk;
  }

 private:
  LogRecord choose(Log& backups, Log& log) {
    WalReader reader(log);
    std::vector<LogRecord> usable = usable_backups(backups, reader);
    std::erase_if(usable, [&](const LogRecord& backup) {
      const stored::BackupEnd& end = *backup.record().body_as_BackupEnd();
      return !label_.empty() && end.label()->string_view() != label_;
    });
    while (!usable.empty() && !ends_before(reader, usable.back(), target_)) usable.pop_back();
    if (usable.empty())
      throw Failure("no backup fits: there is none that can be restored, or the target is older");
    if (needs_archive(usable.back(), reader) && archive_get_.empty())
      throw Failure(
          fmt::format("the log begins at {}, after this backup: pass the restore_command "
                      "of your archive as --archive-get",
                      to_string(reader.first()->begin())));
    check_target(reader, usable.back());
    return std::move(usable.back());
  }

  void read_target() {
    if (!target_time_.empty()) target_.time_us = parse_target_time(target_time_);
    if (!target_lsn_.empty()) target_.lsn = parse_lsn(target_lsn_);
    if (!target_lsn_.empty() && !target_.lsn)
      throw tools::UsageError("--target-lsn: 16/B374D848 is wanted");
  }

  /// A server that does not meet its target replays the whole log, and then does not start.
  void check_target(WalReader& log, const LogRecord& backup) const {
    const Lsn begin = std::max(backup.begin().lsn, log.first()->begin().lsn);
    std::optional<TimeUs> last_us;
    if ((!target_.time_us && !target_.lsn) || is_reached(log, target_, begin, last_us)) return;
    const bool archive_decides = target_.lsn ? *target_.lsn < begin : !last_us;
    if (archive_decides && needs_archive(backup, log)) {
      fmt::print(stderr,
                 "sluice postgres restore: only the archive can have something behind the target. "
                 "If it does not, the server will not start\n");
      return;
    }
    throw Failure(fmt::format(
        "nothing in the log is behind the target: it ends at {}{}. To restore all of it, leave the "
        "target out",
        to_string(log.last()->end()),
        last_us ? ", and its last commit was at " + to_string_utc(*last_us) : ""));
  }

  [[nodiscard]] Tablespaces make_tablespaces(const LogRecord& backup,
                                             const fs::path& directory) const {
    const fs::path root = tablespaces_.empty() ? fs::path(directory.string() + ".tablespaces")
                                               : fs::absolute(tablespaces_);
    Tablespaces made;
    for (const stored::Tablespace* space : *backup.record().body_as_BackupEnd()->tablespaces()) {
      const std::string oid = std::to_string(space->oid());
      make_directory(root / oid);
      made.emplace_back(oid, root / oid);
    }
    return made;
  }

  static void unpack(Log& backups, const LogRecord& backup, const fs::path& directory,
                     const Tablespaces& spaces) {
    Unpacker unpacker(directory, spaces);
    read_backup(backups, backup,
                {.begin = [&](const std::string& file) { unpacker.begin(file); },
                 .data = [&](std::span<const std::byte> bytes) { unpacker.write(bytes); }});
    unpacker.finish();
    for (const auto& [oid, path] : spaces) {
      const fs::path link = directory / "pg_tblspc" / oid;
      fs::remove(link);
      fs::create_directory_symlink(path, link);
    }
  }

  static void verify(const fs::path& directory, std::uint32_t version) {
    // The log is not there yet.
    run_program({server_program(version, "pg_verifybackup"), "--no-parse-wal", "--quiet",
                 directory.string()});
  }

  [[nodiscard]] std::string restore_command() const {
    std::string nodes;
    for (const std::string& node : cluster_.cluster) nodes += (nodes.empty() ? "" : ",") + node;
    std::string more;
    for (const std::string& word : cluster_.login.arguments()) more += " " + shell_word(word);
    if (!archive_get_.empty()) more += " --else " + shell_word(archive_get_);
    return fmt::format("{} wal-get --cluster {} --cluster-id {} --group {}{} %f \"%p\"",
                       program_of_wal_get(), shell_word(nodes), shell_word(cluster_.cluster_id),
                       group_, more);
  }

  tools::ClusterOptions cluster_;
  tools::GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0, backup_group_ = 1;
  bool take_over_ = false;
  std::string target_time_, target_lsn_, label_, tablespaces_, archive_get_, directory_;
  std::string receiver_ = kReceiverName;
  RecoveryTarget target_;
};

}  // namespace

std::unique_ptr<tools::Command> make_restore_command() { return std::make_unique<Restore>(); }

}  // namespace sluice::postgres
