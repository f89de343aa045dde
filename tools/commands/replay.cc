// sluice replay: prints the entries behind a checkpoint, as Session::replay() yields them.
#include "engine/session/replay.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

#include "engine/session/log_writer.h"
#include "tools/cli/errors.h"
#include "tools/cli/output_writer.h"
#include "tools/client/answers.h"
#include "tools/client/group_lookup.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

std::string checkpoint_text(const client::Checkpoint& at) {
  return fmt::format("{}:{}:{}", at.index.value(), at.term.value(), at.sequence.value());
}

client::Checkpoint parse_checkpoint(const std::string& text) {
  std::array<std::uint64_t, 3> numbers{};
  std::string_view rest = text;
  for (std::uint64_t& number : numbers) {
    std::from_chars(rest.data(), rest.data() + rest.size(), number);
    rest.remove_prefix(rest.find(':') + 1);
  }
  const client::Checkpoint found{Index(numbers[0]), Term(numbers[1]), Sequence(numbers[2])};
  if (checkpoint_text(found) == text) return found;
  throw UsageError("--after needs INDEX:TERM:SEQUENCE, as --format json prints a checkpoint");
}

class ReplayCommand : public Command {
 public:
  const char* name() const override { return "replay"; }
  const char* summary() const override {
    return "Prints the records of a log after a checkpoint, also in a copy of the log. It fails if "
           "the log has lost the checkpoint's record, or lacks records after it.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    lookup_.declare_log(options, group_);
    options.require("group");
    cluster_.declare_timeout(options);
    options.text("after", after_, "CHECKPOINT",
                 "INDEX:TERM:SEQUENCE of the last record that is done (default: the beginning)");
    options.choice("format", format_, {"raw", "json"},
                   "raw: a line for each record. json: a line for each entry, with its checkpoint");
  }

  int run(const OptionSet& options) override {
    const auto after = options.given("after") ? parse_checkpoint(after_) : client::Checkpoint{};
    Link link(cluster_);
    lookup_.use(link);
    return lookup_.run([&] { return print_all(link, after); });
  }

 private:
  int print_all(Link& link, client::Checkpoint after) const {
    const bool is_closing = false;
    for (session::ReplayEnds ends;;) {
      const client::Batch batch = link.must(
          session::replay(link.cluster(), ends, GroupId(group_), after, /*wait_ms=*/0, is_closing));
      if (batch.entries.empty()) return kExitOk;
      for (const client::Entry& entry : batch.entries) print(entry);
      flush_output();
      after = batch.entries.back().checkpoint();
    }
  }

  void print(const client::Entry& entry) const {
    if (format_ == "json") {
      Json line = entry_json(entry);
      line["checkpoint"] = checkpoint_text(entry.checkpoint());
      return fmt::print("{}\n", line.dump());
    }
    for (const std::string_view record : checked(client::records_of(entry)))
      fmt::print("{}\n", record);
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0;
  std::string after_;
  std::string format_ = "raw";
};

}  // namespace

std::unique_ptr<Command> make_replay_command() { return std::make_unique<ReplayCommand>(); }

}  // namespace sluice::tools
