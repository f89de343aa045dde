// sluice postgres expire: gives up old backups, and the log that only they need.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "tools/cli/errors.h"
#include "tools/postgres/archive.h"
#include "tools/postgres/backups.h"
#include "tools/postgres/cluster_log.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/connection.h"
#include "tools/postgres/wal_reader.h"

namespace sluice::postgres {
namespace {

class Expire : public tools::Command {
 public:
  const char* name() const override { return "expire"; }
  const char* summary() const override {
    return "Deletes old backups, and the write-ahead log that only they need. The last backup that "
           "can be restored always stays.";
  }
  void declare(tools::OptionSet& options) override {
    declare_group_of_log(options, cluster_, lookup_, group_);
    declare_group_of_backups(options, lookup_, backup_group_);
    options.number("keep", keep_, {1}, "how many backups stay");
    options.flag(
        "archived", archived_,
        "if other tools take the backups and archive the write-ahead log: delete what their "
        "archive gives back, compared byte by byte (needs --archive-get)");
    options.text("archive-get", archive_get_, "COMMAND",
                 "restore_command of the archive, with %f and %p: 'cp /archive/%f \"%p\"'");
    options.text("needed-from", needed_from_, "FILE",
                 "first WAL segment that the archive's oldest backup needs: the log before it is "
                 "deleted without a question");
    declare_server(options, dbname_, /*required=*/false);
  }
  int run(const tools::OptionSet& given) override {
    lookup_.resolve();
    if (!archived_) check_groups(group_, backup_group_);
    if (given.given("keep") == archived_) throw tools::UsageError("choose --keep or --archived");
    if (!archived_ && !(archive_get_ + needed_from_).empty())
      throw tools::UsageError("--archive-get and --needed-from belong to --archived");
    if (archived_ && archive_get_.empty())
      throw tools::Failure(
          "nothing is deleted: only the archive can say what it has. Pass its restore_command as "
          "--archive-get, for example 'cp /archive/%f \"%p\"'");
    if (archived_) given.refuse_unused({"backup-group"}, "with --archived");
    if (!archived_) given.refuse_unused({"dbname"}, "without --archived");
    ClusterLog log(cluster_, GroupId(group_), Content::kWal);
    WalReader reader(log);
    if (!reader.last()) throw tools::Failure("the log is empty");
    const WalPosition begin = archived_ ? first_unarchived(log, reader) : expire_backups(reader);
    const Index first = reader.first_needed(begin);
    log.trim(first);
    fmt::print("the log begins at {} now\n", to_string(begin));
    return tools::kExitOk;
  }

 private:
  WalPosition expire_backups(WalReader& reader) {
    ClusterLog log(cluster_, GroupId(backup_group_), Content::kBackups);
    const std::vector<LogRecord> usable = usable_backups(log, reader);
    if (usable.empty())
      throw tools::Failure("there is no backup that can be restored: nothing expires");
    const Index oldest =
        usable[usable.size() - std::min<std::size_t>(keep_, usable.size())].index();
    const std::vector<LogRecord> all = list_backups(log);
    const auto kept =
        static_cast<std::size_t>(std::ranges::find(all, oldest, &LogRecord::index) - all.begin());
    for (std::size_t i = 0; i < kept; ++i) {
      const stored::BackupEnd& old = *all[i].record().body_as_BackupEnd();
      if (old.directory() != nullptr && old.directory()->size() > 0)
        std::filesystem::remove_all(old.directory()->str());
      fmt::print("backup {} is deleted\n", old.label()->string_view());
    }
    log.trim(Index(all[kept].record().body_as_BackupEnd()->begin_index()));
    return all[kept].begin();
  }

  WalPosition first_unarchived(Log& log, WalReader& reader) {
    if (!dbname_.empty()) check_server(reader);
    const std::optional<LogRecord> mark = reader.any_mark();
    const WalFile oldest =
        parse_wal_file(needed_from_, mark ? mark->mark()->segment_bytes() : 1u << 24);
    if (!needed_from_.empty() && oldest.kind != WalFile::Kind::kSegment)
      throw tools::UsageError("--needed-from: the name of a WAL segment has 24 digits");
    // Behind a take-over, the same numbers belong to other segments.
    if (!needed_from_.empty() && !reader.includes({oldest.timeline, oldest.begin}))
      throw tools::Failure(fmt::format(
          "--needed-from: {} is not in the history of the log, which ends at {}: nothing expires",
          needed_from_, to_string(reader.last()->end())));
    const Unarchived found =
        find_unarchived(log, reader, oldest.begin, ask_archive_by(archive_get_));
    if (!found.missing.empty())
      fmt::print(
          "kept from {0} on: the archive {1}. If its backups do not need that segment, pass "
          "the first one that they need as --needed-from\n",
          found.missing, found.differs ? "has other bytes in it" : "does not have it");
    return found.begin;
  }

  void check_server(WalReader& reader) {
    const PqConnection server = connect_to(dbname_);
    const std::string system = ask(*server, "SELECT system_identifier FROM pg_control_system()");
    if (system != std::to_string(reader.last()->system()))
      throw tools::Failure("the group holds the log of another database");
  }

  tools::ClusterOptions cluster_;
  tools::GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0, backup_group_ = 1, keep_ = 2;
  bool archived_ = false;
  std::string dbname_, archive_get_, needed_from_;
};

}  // namespace

std::unique_ptr<tools::Command> make_expire_command() { return std::make_unique<Expire>(); }

}  // namespace sluice::postgres
