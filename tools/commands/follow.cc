// sluice follow: prints the events of all logs under a prefix.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "engine/session/follower.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/output_writer.h"
#include "tools/client/answers.h"
#include "tools/client/link.h"
#include "tools/commands/commands.h"
#include "tools/commands/follow_state.h"
#include "wire/group_names.h"

namespace sluice::tools {
namespace {

class FollowCommand : public Command {
 public:
  const char* name() const override { return "follow"; }
  const char* summary() const override {
    return "Prints the entries of all logs under a prefix as JSON, with new and deleted logs and "
           "changes of owners, until you interrupt it.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    cluster_.declare_timeout(options);
    options.positional("PREFIX", prefix_,
                       "the beginning of the names, up to a '/'; without it, all named logs");
    options.text("checkpoints", state_path_, "FILE",
                 "go on behind the checkpoints in this file, and keep it up to date");
    options.text("standby", how_.name, "NAME",
                 "trims and retention wait for this name until 'sluice standby forget'");
    options.size("keep-bytes", how_.keep_bytes, {1},
                 "with --standby: each log keeps at most this much for it");
    options.number("count", count_max_, {}, "largest number of entries to print; 0: all");
  }

  int run(const OptionSet& options) override {
    if (!is_name_prefix(prefix_))
      throw UsageError("a prefix is the beginning of a name up to a '/', such as acme/");
    if (how_.name.empty()) options.refuse_unused({"keep-bytes"}, "without --standby");
    if (const char* const problem =
            how_.name.empty() ? nullptr : standby_problem({prefix_, how_.name}))
      throw UsageError(problem);
    FollowState state(state_path_);
    how_.checkpoints = state.checkpoints();
    Link link(cluster_);
    session::ReplayEnds ends;
    session::Follower follower(link.cluster(), ends, prefix_, how_);
    link.must(follower.open());
    while (!link.stopped() && !is_over()) {
      for (const client::LogEvent& event : next_events(link, follower)) {
        if (!is_over()) print(event, state);
      }
      flush_output();
      if (link.cluster().now_ms() >= next_save_ms_) save(link, follower, state);
    }
    save(link, follower, state);
    return has_lost_ ? kExitFailure : kExitOk;
  }

 private:
  static constexpr std::uint32_t kSavePauseMs = 200;
  using Events = session::Follower::Events;

  [[nodiscard]] bool is_over() const { return count_max_ != 0 && count_ >= count_max_; }

  Events next_events(Link& link, session::Follower& follower) const {
    // The call can outlast this function.
    const auto outcome = std::make_shared<std::optional<client::Outcome<Events>>>();
    follower.next(has_unsaved_ ? kSavePauseMs : client::LogFeed::kForever,
                  [outcome](client::Outcome<Events> events) { *outcome = std::move(events); });
    for (follower.step(); !*outcome && !link.stopped(); follower.step()) link.turn();
    if (!*outcome) return {};
    if (**outcome || !(*outcome)->error().is_temporary()) return checked(std::move(**outcome));
    fmt::print(stderr, "warning: {}\n", (*outcome)->error().message);
    return {};
  }

  void print(const client::LogEvent& event, FollowState& state) {
    using Kind = client::LogEvent::Kind;
    const auto line = [&](const char* kind, const Json& details = Json::object()) {
      Json json = {{"event", kind}, {"log", event.name}, {"group", event.group.value()}};
      json.update(details);
      fmt::print("{}\n", json.dump(-1, ' ', false, Json::error_handler_t::replace));
    };
    switch (event.kind) {
      case Kind::kCreated:
        return line("created");
      case Kind::kDeleted:
        state.erase(event.name);
        unconfirmed_.erase(event.group);
        has_unsaved_ = true;
        return line("deleted");
      case Kind::kOwnerChanged:
        return line("owner", {{"owner", event.owner}, {"token", event.token}});
      case Kind::kFree:
        return line("free");
      case Kind::kLost:
        has_lost_ = true;
        return line("lost", {{"error", event.error->message}});
      case Kind::kRecords:
        break;
    }
    for (const client::Entry& entry : event.batch.entries) {
      if (is_over()) return;
      line("entry", entry_json(entry));
      ++count_;
      state.set(event.name, entry.checkpoint());
      unconfirmed_[event.group] = entry.next();
      has_unsaved_ = true;
    }
  }

  void save(Link& link, session::Follower& follower, const FollowState& state) {
    if (!std::exchange(has_unsaved_, false)) return;
    const std::uint64_t began_ms = link.cluster().now_ms();
    state.save();
    for (const auto& [group, next] : std::exchange(unconfirmed_, {})) follower.confirm(group, next);
    // The file of many logs takes a tenth of the time at most.
    const std::uint64_t now_ms = link.cluster().now_ms();
    next_save_ms_ = now_ms + std::max<std::uint64_t>(kSavePauseMs, 9 * (now_ms - began_ms));
  }

  ClusterOptions cluster_;
  std::string prefix_, state_path_;
  client::FollowOptions how_;
  std::uint64_t count_ = 0, count_max_ = 0;
  std::map<GroupId, Index> unconfirmed_;
  std::uint64_t next_save_ms_ = 0;
  bool has_unsaved_ = false, has_lost_ = false;
};

}  // namespace

std::unique_ptr<Command> make_follow_command() { return std::make_unique<FollowCommand>(); }

}  // namespace sluice::tools
