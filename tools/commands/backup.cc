// sluice backup: adds the new entries of a running cluster to a directory.
#include <fmt/format.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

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
           "new. The backup has every entry that was acknowledged before the command began.";
  }

  void declare(OptionSet& options) override {
    options.positional("DIR", directory_, "a new or empty directory, or an earlier backup");
    cluster_.declare(options);
    cluster_.timeout_ms = 30'000;
    cluster_.declare_timeout(options);
    options.list("only", only_, "GROUP,...",
                 "the groups of a new backup; it remembers them (default: all, also later ones)");
    options.size("bytes-per-s", bytes_per_s_, {64u << 10},
                 "highest rate at which it reads from the cluster");
    options.size("part-bytes", part_bytes_, {4096},
                 "size of a file; a run that is killed loses at most one");
  }

  int run(const OptionSet&) override {
    if (directory_.empty()) throw UsageError("name the directory of the backup");
    const std::vector<GroupId> only = chosen_groups();
    backup::Remote source(cluster_, "--cluster", bytes_per_s_);
    backup::StoreWriter store(directory_, part_bytes_);
    std::uint64_t entries = 0;
    try {
      entries = backup::Taker(source, store).run(only);
    } catch (const backup::Unavailable& why) {
      interrupt(store, why);
    } catch (const Stopped& why) {
      interrupt(store, why);
    }
    const backup::Manifest& manifest = store.manifest();
    fmt::print("added {} {} ({}, verified): the backup has {} of cluster {} up to {}\n", entries,
               entries == 1 ? "entry" : "entries", rounded_size(store.added_bytes()),
               counted(manifest.logs.size(), "group"), manifest.cluster,
               moment_text(manifest.time_ns));
    return kExitOk;
  }

 private:
  [[noreturn]] static void interrupt(backup::StoreWriter& store, const Failure& why) {
    store.close_part();
    throw Failure(fmt::format("{}. The next run goes on from here", why.what()));
  }

  [[nodiscard]] std::vector<GroupId> chosen_groups() const {
    std::set<GroupId> groups;
    for (const std::string& text : only_) {
      const auto number = parse_number(text);
      if (!number || *number > 0xFFFF'FFFF)
        throw UsageError(fmt::format("--only: \"{}\" is not the number of a group", text));
      groups.emplace(static_cast<std::uint32_t>(*number));
    }
    return {groups.begin(), groups.end()};
  }

  ClusterOptions cluster_;
  std::string directory_;
  std::vector<std::string> only_;
  std::uint64_t bytes_per_s_ = 128u << 20;
  std::uint64_t part_bytes_ = 256u << 20;
};

}  // namespace

std::unique_ptr<Command> make_backup_command() { return std::make_unique<BackupCommand>(); }

}  // namespace sluice::tools
