// sluice backup: adds the new entries of a running cluster to a directory.
#include <fmt/format.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "engine/notice.h"
#include "tools/backup/group_list.h"
#include "tools/backup/taker.h"
#include "tools/cli/moment.h"
#include "tools/cli/sizes.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

class BackupCommand : public Command {
 public:
  const char* name() const override { return "backup"; }
  const char* summary() const override {
    return "Copies the groups of a running cluster into a directory. A later run adds only what is "
           "new. The backup has every entry that was acknowledged before the command began. If a "
           "group fails or it finds a damaged file, it takes the rest, and the exit status is 1.";
  }

  void declare(OptionSet& options) override {
    options.positional("DIR", directory_, "a new or empty directory, or an earlier backup");
    cluster_.declare(options);
    cluster_.timeout_ms = 30'000;
    cluster_.declare_timeout(options);
    options.list("only", only_, "GROUP,...",
                 "the groups of a new backup; it remembers them (default: all, also later ones)");
    options.list("except", except_, "GROUP,...", "leave these groups out of this run");
    options.choice(
        "verify", verify_, {"new", "all"},
        "the files that it reads back. new: those of this run; of earlier ones it checks "
        "only the sizes. all: the whole directory");
    options.size("bytes-per-s", bytes_per_s_, {64u << 10},
                 "highest rate at which it reads from the cluster");
    options.size("part-bytes", part_bytes_, {4096},
                 "size of a file; a run that is killed loses at most one");
  }

  int run(const OptionSet&) override {
    if (directory_.empty()) throw UsageError("name the directory of the backup");
    const std::set<GroupId> only = backup::groups_of("--only", only_);
    const std::set<GroupId> except = backup::groups_of("--except", except_);
    backup::Remote source(cluster_, "--cluster", bytes_per_s_);
    backup::StoreWriter store(directory_, part_bytes_);
    const std::size_t old_parts = store.manifest().parts.size();
    backup::Taker taker(source, store);
    std::uint64_t entries = 0;
    try {
      entries = taker.run({only.begin(), only.end()}, except);
    } catch (const backup::Unavailable& why) {
      interrupt(store, why);
    } catch (const Stopped& why) {
      interrupt(store, why);
    }
    store.unlock();  // parts never change, and reading all of them can take hours
    const backup::Manifest& manifest = store.manifest();
    for (const auto& [group, why] : taker.failed()) fmt::print(stderr, "{}\n", why);
    const std::vector<std::string> damage = verify(manifest, old_parts, source);
    for (const std::string& line : damage) fmt::print(stderr, "{}\n", line);
    fmt::print("added {} {} ({}, {}): the backup has {} of cluster {} up to {}{}{}\n", entries,
               entries == 1 ? "entry" : "entries", rounded_size(store.added_bytes()),
               damage.empty() ? "verified" : "after damaged files",
               counted(manifest.logs.size() - count_missed(manifest), "group"), manifest.cluster,
               moment_text(manifest.time_ns),
               verify_ == "new" && old_parts > 0 ? " (earlier files: only sizes checked)" : "",
               manifest.missed.empty() ? "" : "; left out: " + ranges_of(manifest.missed));
    if (!damage.empty())
      throw Failure(
          "the backup is damaged: bring those files back, or begin a new directory. "
          "'sluice restore --check' says what can be restored");
    if (!taker.failed().empty())
      throw Failure(fmt::format("{} failed. The next run tries again",
                                counted(taker.failed().size(), "group")));
    return kExitOk;
  }

 private:
  [[noreturn]] static void interrupt(backup::StoreWriter& store, const Failure& why) {
    store.close_part();
    throw Failure(fmt::format("{}. The next run goes on from here", why.what()));
  }

  [[nodiscard]] std::vector<std::string> verify(const backup::Manifest& manifest,
                                                std::size_t old_parts,
                                                const backup::Remote& source) const {
    if (verify_ == "new") return backup::find_wrong_sizes(directory_, manifest);
    return backup::find_damage(directory_, manifest, old_parts, [&source] {
      if (source.stopped())
        throw Failure("stopped by a signal. The run has ended, but earlier files are not verified");
    });
  }

  /// Returns the number of logs that end before the last run.
  [[nodiscard]] static std::size_t count_missed(const backup::Manifest& manifest) {
    std::size_t count = 0;
    for (const GroupId group : manifest.missed) count += manifest.logs.count(group);
    return count;
  }

  ClusterOptions cluster_;
  std::string directory_;
  std::vector<std::string> only_, except_;
  std::string verify_ = "new";
  std::uint64_t bytes_per_s_ = 128u << 20;
  std::uint64_t part_bytes_ = 256u << 20;
};

}  // namespace

std::unique_ptr<Command> make_backup_command() { return std::make_unique<BackupCommand>(); }

}  // namespace sluice::tools
