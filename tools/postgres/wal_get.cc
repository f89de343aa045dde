// sluice postgres wal-get: what PostgreSQL calls as restore_command.
#include <fmt/format.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string_view>

#include "tools/cli/errors.h"
#include "tools/cli/program.h"
#include "tools/postgres/child.h"
#include "tools/postgres/claim_file.h"
#include "tools/postgres/cluster_log.h"
#include "tools/postgres/commands.h"
#include "tools/postgres/lineage.h"
#include "tools/postgres/local_wal.h"
#include "tools/postgres/manual.h"
#include "tools/postgres/segment_source.h"
#include "tools/postgres/target_file.h"

namespace sluice::postgres {
namespace {

namespace fs = std::filesystem;

constexpr int kNoSuchFile = 1;

/// In the data directory, for the next wal-get.
constexpr const char* kBookmarkFile = "sluice.bookmark";

/// Empty without a file.
WalReader::Bookmark read_bookmark() {
  std::ifstream file(kBookmarkFile);
  std::uint32_t timeline = 0;
  std::uint64_t lsn = 0, index = 0;
  if (!(file >> timeline >> lsn >> index)) return {};
  return {{Timeline(timeline), Lsn(lsn)}, Index(index)};
}

/// If it fails, the next wal-get takes longer. It overwrites the first line and does not truncate
/// the file: ext4 writes a truncated file to disk when it is closed.
void write_bookmark(const WalReader::Bookmark& bookmark) {
  std::ofstream file(kBookmarkFile, std::ios::in);
  if (!file.is_open()) file.open(kBookmarkFile);
  file << bookmark.place.timeline.value() << ' ' << bookmark.place.lsn.value() << ' '
       << bookmark.index.value() << '\n';
}

class WalGet : public tools::Command {
 public:
  const char* name() const override { return "wal-get"; }
  const char* summary() const override {
    return "Gives a server in recovery a file of the write-ahead log. Use it as restore_command = "
           "'sluice postgres wal-get OPTIONS %f \"%p\"'. Exit status 1: the log has no such file. "
           "200: something failed, and the server must stop.";
  }
  void declare(tools::OptionSet& options) override {
    declare_group_of_log(options, cluster_, lookup_, group_);
    options.text(
        "else", otherwise_, "COMMAND",
        "restore_command of another archive, for files that this log does not have. (Do not "
        "connect the two commands by ||: the server would not see a failure, and would lose "
        "commits.)");
    options.positional("FILE", file_, "what the server asks for: %f");
    options.positional("PATH", path_, "where it wants it: %p");
    options.require("FILE");
    options.require("PATH");
  }
  int run(const tools::OptionSet&) override {
    int status = kNoSuchFile;
    try {
      const bool only_else = std::getenv(kOnlyElse) != nullptr;
      const Result result = only_else ? Result::kMissing : find();
      if (result != Result::kMissing) return result == Result::kWritten ? tools::kExitOk : status;
    } catch (const std::exception& error) {
      fmt::print(stderr, "sluice postgres wal-get: {}\n", error.what());
      // A standby asks again, and streams from its server meanwhile.
      if (!is_waiting_standby(fs::current_path(), file_)) status = kExitNoAnswer;
      // Another archive would replace the same files.
      if (dynamic_cast<const OtherPromotion*>(&error) != nullptr) return status;
    }
    if (otherwise_.empty()) return status;
    const int ended = run_shell(otherwise_);
    // What this log has lost, or cannot say, is not missing because another archive has it neither.
    const bool is_missing = ended >= 1 && ended <= 125;
    return is_missing && status == kExitNoAnswer ? status : ended;
  }

 private:
  enum class Result : std::uint8_t {
    kWritten,
    kMissing,       // the log ends before it
    kServerHasMore  // in its own pg_wal, which it reads if restore_command has nothing
  };

  Result find() {
    lookup_.resolve();
    ClusterLog log(cluster_, GroupId(group_), Content::kWal);
    SegmentSource source(log);
    source.use(read_bookmark());
    const WalFile asked = parse_wal_file(file_, 1u << 24);
    TargetFile target(path_, asked.kind == WalFile::Kind::kSegment ? source.segment_bytes() : 0);
    // Before the claim more may come: a standby gets whole segments, and asks again.
    const std::optional<SegmentSource::File> file = source.find(
        file_, /*unfinished=*/!fs::exists("standby.signal") || source.claimed().has_value(),
        [&](std::span<const std::byte> part) { target.write(part); });
    const Result result = !file                       ? Result::kMissing
                          : server_has(*file, target) ? Result::kServerHasMore
                                                      : Result::kWritten;
    if (result == Result::kWritten) {
      source.refuse_to_mix(parse_wal_file(file_, source.segment_bytes()),
                           LocalWal(fs::current_path()));
      target.write_zeros(file->full_size - file->size);
      target.keep();
    }
    write_bookmark(source.bookmark());
    if (asked.kind == WalFile::Kind::kSegment && source.claimed() == asked.timeline)
      note_answer(fs::current_path());
    return result;
  }

  /// PostgreSQL puts an unfinished segment over its own. A standby may have received more than the
  /// log has, and has replayed it: then it must keep its file.
  [[nodiscard]] bool server_has(const SegmentSource::File& file, TargetFile& target) const {
    return file.size < file.full_size && target.begins_as(fs::path("pg_wal") / file_, file.size);
  }

  tools::ClusterOptions cluster_;
  tools::GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0;
  std::string otherwise_, file_, path_;
};

}  // namespace

std::unique_ptr<tools::Command> make_wal_get_command() { return std::make_unique<WalGet>(); }

bool is_wal_get(int argc, char** argv) {
  return argc > 1 && std::string_view(argv[1]) == make_wal_get_command()->name();
}

int run_wal_get(int argc, char** argv) {
  const int status = tools::run_program({.name = "sluice postgres",
                                         .version = SLUICE_VERSION,
                                         .description = "",
                                         .commands = {make_wal_get_command},
                                         .manual = kManual},
                                        argc, argv);
  // A server in recovery must not take a mistake in its restore_command for the end of the log.
  return status == tools::kExitUsage ? kExitNoAnswer : status;
}

}  // namespace sluice::postgres
