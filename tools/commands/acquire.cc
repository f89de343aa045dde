// sluice acquire: owns a log for as long as standard input is open, and appends its lines.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "engine/session/append.h"
#include "engine/session/data_path.h"
#include "engine/session/tenures.h"
#include "tools/cli/errors.h"
#include "tools/cli/input_reader.h"
#include "tools/cli/sizes.h"
#include "tools/client/cluster_name.h"
#include "tools/client/group_lookup.h"
#include "tools/client/link.h"
#include "tools/commands/commands.h"
#include "wire/config_record.h"

namespace sluice::tools {
namespace {

class Acquire : public Command {
 public:
  const char* name() const override { return "acquire"; }
  const char* summary() const override {
    return "Waits until a log is free, becomes its owner, and prints the token. Then it appends "
           "each line of standard input as a record, and releases the log when the input ends. "
           "The exit status is 1 if a record fails or somebody takes the log over.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_writers(options);
    lookup_.declare_log(options, group_);
    options.require("group");
    cluster_.declare_timeout(options);
    options.text("owner", wanted_.owner, "NAME", "the name that others see for this owner");
    options.require("owner");
    options.text("lease", lease_, "TIME",
                 "others can acquire the log when this command has been silent for so long");
    options.text("wait", wait_, "TIME",
                 "give up if the log is not free within this time, such as 0s or 30s (default: no "
                 "limit)");
    options.flag("force", wanted_.force, "take the log at once, also from an owner that lives");
    for (const char* option : {"owner", "lease", "wait", "force"})
      options.command_line_only(option);
  }

  int run(const OptionSet& options) override {
    if (!is_tenure_owner(wanted_.owner)) throw UsageError("--owner: give 1 to 255 printable bytes");
    wanted_.lease_ms = milliseconds_of("lease", lease_, Tenure::kLeaseMsMin);
    if (wanted_.force) options.refuse_unused({"wait"}, "with --force");
    if (!wait_.empty()) wanted_.wait_ms = milliseconds_of("wait", wait_, 0);
    Link link(cluster_, &session::data_path());
    name_cluster(link, cluster_);
    lookup_.use(link);
    return lookup_.run([&] { return own(link); });
  }

 private:
  static constexpr std::uint64_t kOpenRecordsMax = 4096, kOpenBytesMax = 4u << 20;
  static constexpr std::uint32_t kWatchMsMax = 1000;

  static std::uint32_t milliseconds_of(std::string_view option, const std::string& text,
                                       std::uint32_t least_ms) {
    const std::optional<std::uint64_t> ns = parse_duration(text);
    if (!ns || *ns / 1'000'000 < least_ms)
      throw UsageError(
          fmt::format("--{}: \"{}\" is no time from {}ms to 3600s", option, text, least_ms));
    return static_cast<std::uint32_t>(*ns / 1'000'000);
  }

  int own(Link& link) {
    session::Tenures tenures(link.cluster());
    const auto claim = link.must(tenures.acquire(GroupId(group_), wanted_));
    fmt::print("token {}\n", claim->token);
    (void)std::fflush(stdout);
    append_lines(link, *claim->writer);
    const client::Outcome<void> released = link.cluster().run(tenures.release(claim));
    fmt::print("acknowledged {}, last index {}\n", counted(acknowledged_, "record"),
               last_index_.value());
    if (!failure_.empty()) throw Failure(failure_);
    checked(released);
    return kExitOk;
  }

  void append_lines(Link& link, session::FencedWriter& writer) {
    LineInput input(STDIN_FILENO, [&] { link.wake(); }, session::kEntryBytesMax);
    const Task<> watching = watch(link.cluster(), writer);
    const auto has_room = [&] {
      return failure_.empty() && writer.sent() - writer.finished() < kOpenRecordsMax &&
             open_bytes_ < kOpenBytesMax;
    };
    const auto take = [&](const LineSplitter::Line& line) {
      if (!line.too_long) return append(writer, line);
      fail(fmt::format("a line has more than {} bytes, but the limit of an entry is {}",
                       session::kEntryBytesMax, link.client().entry_bytes_max()));
    };
    while (!link.stopped() && input.take_lines(has_room, take) && failure_.empty()) link.turn();
    if (input.error() != 0) fail(fmt::format("reading failed: {}", std::strerror(input.error())));
  }

  void append(session::FencedWriter& writer, const LineSplitter::Line& line) {
    open_bytes_ += line.text.size();
    auto done = [this, size_bytes = line.text.size()](client::Outcome<client::Written> written) {
      open_bytes_ -= size_bytes;
      if (!written) return fail(written.error().message);
      ++acknowledged_;
      last_index_ = written->last;
    };
    writer.append(session::single_append(std::string(line.text), std::move(done)));
  }

  /// Without input, no append would tell of a takeover.
  Task<> watch(admin::Cluster& cluster, session::FencedWriter& writer) {
    for (;;) {
      const bool has_slept = co_await cluster.sleep(std::min(wanted_.lease_ms / 3, kWatchMsMax));
      if (!has_slept) co_return;
      const client::Outcome<void> owns = co_await writer.check_owner();
      if (!owns && !owns.error().is_temporary()) co_return fail(owns.error().message);
    }
  }

  void fail(std::string why) {
    if (failure_.empty()) failure_ = std::move(why);
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0;
  client::AcquireOptions wanted_;
  std::string lease_ = "5s", wait_;
  std::string failure_;  // the first one
  std::uint64_t open_bytes_ = 0, acknowledged_ = 0;
  Index last_index_;
};

}  // namespace

std::unique_ptr<Command> make_acquire_command() { return std::make_unique<Acquire>(); }

}  // namespace sluice::tools
