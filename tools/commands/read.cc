// sluice read: committed entries on standard output.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "engine/client/cursor.h"
#include "engine/client/error.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/moment.h"
#include "tools/cli/output_writer.h"
#include "tools/cli/text.h"
#include "tools/cli/usage.h"
#include "tools/client/access.h"
#include "tools/client/answers.h"
#include "tools/client/group_lookup.h"
#include "tools/client/last_entries.h"
#include "tools/client/link.h"
#include "tools/client/log_end.h"
#include "tools/client/time_search.h"
#include "tools/commands/commands.h"
#include "tools/commands/kafka/last_records.h"
#include "tools/commands/kafka/partition_printer.h"
#include "tools/commands/kafka/topic_records.h"
#include "tools/consumers/consumers.h"
#include "tools/consumers/named_read.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kMs = 1'000'000;
/// Output that waits for its reader; above it no more is read from the cluster.
constexpr std::size_t kOutputBytesMax = 8u << 20;
/// The longest time that a read of --follow waits at a node for a commit.
constexpr std::uint32_t kFollowWaitMs = 1000;
/// The pause of --follow after a cluster did not answer.
constexpr std::uint64_t kRetryNs = 200'000'000;

using client::Cursor;
using Need = PartitionPrinter::Need;

class Read : public Command, private client::Events {
 public:
  const char* name() const override { return "read"; }
  const char* summary() const override {
    return "Prints the committed entries of a group, or the records of a Kafka topic.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare(options);
    lookup_.declare_log(options, group_);
    options.number("from", from_, {1},
                   "first index to print (default: the first entry of the log)");
    options.flag("beyond-end", beyond_end_,
                 "allow --from to lie beyond the end of the log; with --follow, entries before it "
                 "that are appended later are left out");
    options.text("since", since_, "TIME",
                 "begin with the entries of this time: an age (90s, 30m, 12h, 7d) or a time "
                 "(2026-12-19T08:30:00+01:00; without an offset it is in UTC)");
    options.text("until", until_, "TIME",
                 "end before the entries of this time, which has the same forms as in --since");
    options.number("last", last_, {1, 1ull << 62},
                   "begin this many entries before the end, or before --until. With --topic: this "
                   "many offsets before the end of each partition");
    options.text("consumer", consumer_, "NAME",
                 "begin at the offset of this name, and commit the printed entries. It ends "
                 "another consumer of the name on this log");
    options.list("offsets-group", offsets_groups_, "GROUP",
                 "with --consumer: the group that holds the offsets (default: the cluster's "
                 "default offsets group)");
    options.number("count", count_, {}, "largest number of entries to print; 0: all");
    options.flag("follow", follow_,
                 "print new entries as they are committed, until a signal stops it");
    options.choice(
        "format", format_, {"raw", "json"},
        "raw: the bytes of each entry and a newline. json: one object on each line, with "
        "index, term, data (data_base64 if the data is not UTF-8), time (in UTC) and time_ms "
        "(since 1970), which 'sluice append --format json' takes");
    options.flag("times", prints_times_, "the same as --format json");
    options.number("node", node_, {0, 0xFFFF'FFFF}, "read only from this node; 0: from any node");
    options.choice(
        "level", level_, {"committed", "linearizable"},
        "linearizable: all entries that were acknowledged before the read, also with --node; needs "
        "a majority of the nodes. committed: the entries that --node knows to be committed; "
        "without "
        "--node, those that any node knows. Without this option, a read that finds no majority "
        "prints the committed entries before it fails");
    topic_.declare(options);
    cluster_.declare_timeout(options);
  }

  int run(const OptionSet& options) override {
    check_range(options);
    has_level_ = options.given("level");
    if (prints_times_ && format_ == "raw" && options.on_command_line("format"))
      throw UsageError("--times does not go with --format raw");
    if (prints_times_ && !options.on_command_line("format")) format_ = "json";
    if (!until_.empty()) until_ns_ = moment_of("--until", until_);
    if (!consumer_.empty()) return lookup_.run([&] { return run_as_consumer(options); });
    Link link(cluster_, this);
    lookup_.use(link);
    return lookup_.run([&] { return read(link, options); });
  }

  int read(Link& link, const OptionSet& options) {
    if (options.given_here("offsets-group")) throw UsageError("--offsets-group needs --consumer");
    if (!options.given("from")) from_ = 0;
    if (from_ == 0 && since_.empty() && !options.given_here("offset") && !follow_)
      options.refuse_unused({"beyond-end"}, "without --from or --offset");
    std::vector<PartitionRead> partitions = topic_.partitions(options, cluster_, follow_);
    OutputWriter output(STDOUT_FILENO, [&] { link.wake(); });
    output_ = &output;
    if (partitions.empty()) return read_group(link, options);
    if (partitions.size() > 1 && node_ == 0) leave_out_empty(link, partitions);
    for (PartitionRead& partition : partitions) {
      if (last_ != 0) keep_last_records(link, last_, partition);
      partition_ = &partition;
      group_ = partition.group.value();
      from_ = partition.from.value();
      waiting_since_ns_ = 0;
      read_group(link, options);
      if (printed_ >= count_) break;
      has_read_one_ = true;
    }
    return kExitOk;
  }

  /// It asks all partitions side by side. After a failure the rest stay, so that their read says
  /// why.
  static void leave_out_empty(Link& link, std::vector<PartitionRead>& partitions) {
    constexpr std::size_t kPendingMax = 256;
    std::set<GroupId> empty;
    bool has_failed = false;
    const auto ask = [&](std::size_t i) -> Task<bool> {
      if (has_failed || partitions[i].may_have_base) co_return false;
      const client::LogEndOptions question{.group = partitions[i].group};
      const client::LogEndOutcome end = co_await link.cluster().log_end(question, kAnswerMsMax);
      has_failed |= end.code != Errc::kOk;
      if (end.code == Errc::kOk && end.data_index == Index{}) empty.insert(question.group);
      co_return true;
    };
    (void)link.run(admin::when_each(partitions.size(), kPendingMax, ask));
    std::erase_if(partitions, [&](const PartitionRead& one) { return empty.contains(one.group); });
  }

  int read_group(Link& link, const OptionSet& options) {
    const std::int64_t since_ms = since_.empty() ? 0 : apply_since(link, options);
    const bool has_base = partition_ != nullptr && partition_->may_have_base;
    const std::optional<Index> until_end = has_base ? std::nullopt : find_until(link);
    if (count_ == 0) count_ = std::numeric_limits<std::uint64_t>::max();
    OutputWriter& output = *output_;
    if (partition_ != nullptr) {
      printer_.emplace(*partition_,
                       PartitionPrinter::Options{format_ == "json", count_ - printed_, since_ms,
                                                 NodeId(node_), cluster_.timeout_ms, follow_},
                       output);
      if (has_base && until_ns_) printer_->end_before(static_cast<std::int64_t>(*until_ns_ / kMs));
    }
    begin(find_range(link, until_end));
    while (!finished(link)) {
      if (paused_ && monotonic_ns() >= resume_ns_) paused_ = false;
      if (std::exchange(doubts_copy_, false) && !has_copy(link)) break;
      if (!cursor_->asked() && !paused_ && output.pending_bytes() < kOutputBytesMax)
        need() == Need::kNothing ? ask(link.client()) : serve_printer(link);
      if (paused_) link.wake_at(resume_ns_);
      link.turn();
      output.flush();
    }
    output.drain();
    output.check();
    if (!problem_.empty()) throw Failure(problem_);
    if (!follow_ && link.stopped() && !complete())
      throw Failure(fmt::format("stopped by a signal before index {}", cursor_->next().value()));
    leaderless_ |= is_time_unconfirmed_ && !follow_ && level_ != "committed";
    if (leaderless_ && printed_ < count_)
      throw Failure(fmt::format(
          "no leader was there in time: what is committed for certain was printed, but entries "
          "that were acknowledged last may be missing{}",
          node_ == 0 || has_level_
              ? ""
              : fmt::format(". For only the entries that node {} has, add --level committed",
                            node_)));
    return kExitOk;
  }

 private:
  static constexpr std::uint32_t kAnswerMsMax = 500;  // of a question that is asked again
  static constexpr std::string_view kNotHeardYet =
      "the nodes that answer have not heard of this group, or take no part in the cluster: "
      "'sluice health' says why";
  static constexpr std::string_view kNoPart =
      "no node that answers takes part in the cluster: ask another one; 'sluice health' says why";

  void check_range(const OptionSet& options) const {
    if (!until_.empty() && follow_) throw UsageError("give --until or --follow, not both");
    if (last_ == 0) return;
    for (const char* const other : {"from", "since", "offset"}) {
      if (options.given(other))
        throw UsageError(fmt::format("give --last or --{}, not both", other));
    }
    if (!until_.empty() && options.given("topic"))
      throw UsageError("with --topic, give --last or --until, not both");
  }

  /// Returns the last index before --until. A read with the same time in --since continues there.
  [[nodiscard]] std::optional<Index> find_until(Link& link) {
    if (!until_ns_) return std::nullopt;
    return first_index_since(link, GroupId(group_), *until_ns_, Skipping::kAsTheNodeSays,
                             &is_time_unconfirmed_)
        .prev();
  }

  /// Applies --last to from_. Returns the last index to print, unless the cursor finds it itself.
  [[nodiscard]] std::optional<Index> find_range(Link& link, std::optional<Index> until_end) {
    const bool counts_back = last_ != 0 && partition_ == nullptr;
    if ((follow_ || is_linearizable()) && !counts_back && !until_end) return std::nullopt;
    Index end = is_linearizable() ? confirmed_end(link, GroupId(group_)) : find_end(link);
    if (!leaderless_ && !beyond_end_ && Index(from_) > end.next()) throw Failure(beyond_end(end));
    end = std::min(end, until_end.value_or(end));
    if (counts_back) {
      from_ =
          first_of_last(
              link, {.group = GroupId(group_), .end = end, .count = last_, .node = NodeId(node_)})
              .value();
    }
    if (!follow_) return end;
    leaderless_ = false;  // The missing entries will follow.
    return std::nullopt;
  }

  int run_as_consumer(const OptionSet& options) {
    for (const char* const other : {"topic", "partition", "offset"}) {
      if (options.given_here(other))
        throw UsageError(fmt::format("--{} does not go with --consumer", other));
    }
    for (const char* const other : {"from", "since", "until", "last", "beyond-end", "node"}) {
      if (options.given_here(other))
        throw UsageError(fmt::format(
            "--{} does not go with --consumer; 'sluice consumer seek' moves an offset", other));
    }
    const std::vector<GroupId> offsets = offsets_groups_in(lookup_.with_numbers(offsets_groups_));
    if (offsets.size() > 1) throw UsageError("--offsets-group: a consumer has only one");
    options.refuse_unused({"level"}, "with --consumer");
    read_as_consumer(
        cluster_, {.name = consumer_,
                   .group = GroupId(group_),
                   .offsets_group = offsets.empty() ? std::nullopt : std::optional(offsets.front()),
                   .count = count_ != 0 ? count_ : std::numeric_limits<std::uint64_t>::max(),
                   .follow = follow_,
                   .print = [this](OutputWriter& output, const client::Entry& entry) {
                     output_ = &output;
                     print(entry);
                   }});
    return kExitOk;
  }

  /// Moves from_. A base has no indexes, so for a partition that may have one it returns the time.
  std::int64_t apply_since(Link& link, const OptionSet& options) {
    if (options.given("from")) throw UsageError("give --from or --since, not both");
    const std::uint64_t since_ns = moment_of("--since", since_);
    if (partition_ != nullptr && partition_->may_have_base)
      return static_cast<std::int64_t>(since_ns / kMs);
    from_ = first_index_since(link, GroupId(group_), since_ns, Skipping::kAsTheNodeSays,
                              &is_time_unconfirmed_)
                .value();
    return 0;
  }

  /// True if nothing is printed without a majority. By default only the end needs one: confirm().
  [[nodiscard]] bool is_linearizable() const { return has_level_ && level_ == "linearizable"; }

  /// The end of a read without --follow: what was acknowledged before is printed, whichever node
  /// answers. From one node alone with --level committed, it is what that node knows.
  [[nodiscard]] Index find_end(Link& link) {
    if (const auto end = has_read_one_ ? quick_end(link) : std::nullopt) return *end;
    const std::uint64_t give_up_ns = monotonic_ns() + cluster_.timeout_ms * kMs;
    LogEnd log_end{GroupId(group_)};
    for (;;) {
      const auto nodes = ask_patiently(link);
      const bool settled = log_end.look(nodes);
      if (!log_end.reachable() && node_ == 0 && is_forbidden(nodes))
        throw Failure(explain(Errc::kForbidden) + link.refusal());
      if (!log_end.reachable()) throw Failure(why_unreachable(link));
      const bool known = log_end.group_found();
      const bool takes_part = log_end.any_takes_part();
      if (known && (settled || (node_ != 0 && takes_part))) return confirm(link, log_end.end());
      if (!known && takes_part && is_unknown_group(link))
        throw Failure(explain(Errc::kUnknownGroup));
      if (monotonic_ns() >= give_up_ns) {
        if (!takes_part) throw Failure(std::string(kNoPart));
        if (!known) throw Failure(std::string(kNotHeardYet));
        leaderless_ = true;
        return log_end.end();
      }
      link.run(link.cluster().sleep(kRetryNs / 4 / kMs));
    }
  }

  /// A status asks all nodes, so the further partitions of a topic need one only after a failure.
  [[nodiscard]] std::optional<Index> quick_end(Link& link) const {
    const bool is_of_node = node_ != 0 && level_ == "committed";
    const admin::Read end = link.run(link.cluster().read(
        {.group = GroupId(group_),
         .from = Index(std::uint64_t{1} << 63),
         .node = NodeId(node_),
         .level = is_of_node ? client::ReadLevel::kCommitted : client::ReadLevel::kLinearizable},
        std::min(kAnswerMsMax, cluster_.timeout_ms)));
    return end.code == Errc::kOk ? std::optional(end.commit_index) : std::nullopt;
  }

  /// A node may be behind, and one that says that it leads may be deposed.
  [[nodiscard]] Index confirm(Link& link, Index known_end) {
    if (level_ == "committed" || follow_) return known_end;
    const client::LogEndOutcome end = link.run(link.cluster().log_end(GroupId(group_)));
    if (end.code == Errc::kOk) return end.commit_index;
    if (!client::Error{end.code, {}}.is_temporary()) throw Failure(explain(end.code));
    leaderless_ = true;
    return known_end;
  }

  [[nodiscard]] std::string why_unreachable(const Link& link) const {
    if (node_ != 0)
      return fmt::format("node {} cannot be reached{}: check --node and --cluster", node_,
                         link.refusal());
    return fmt::format("no node can be reached{}: check --cluster and --cluster-id",
                       link.refusal());
  }

  [[nodiscard]] std::vector<client::NodeStatus> ask_patiently(Link& link) {
    const std::uint64_t end_ms = link.cluster().now_ms() + cluster_.timeout_ms;
    for (std::uint32_t timeout_ms = cluster_.timeout_ms;;) {
      auto nodes = node_ == 0 ? ask_all(link, timeout_ms) : ask_one(link, timeout_ms);
      const std::uint64_t now_ms = link.cluster().now_ms();
      if (now_ms >= end_ms || !admin::may_only_be_busy(nodes)) return nodes;
      timeout_ms = static_cast<std::uint32_t>(end_ms - now_ms);
      link.run(link.cluster().sleep(kRetryNs / 4 / kMs));
    }
  }

  [[nodiscard]] client::GroupSelection own_row() const {
    return client::GroupSelection::named({GroupId(group_)});
  }

  /// The status of each node in --cluster, and of the leader if --cluster does not have it.
  [[nodiscard]] std::vector<client::NodeStatus> ask_all(Link& link, std::uint32_t timeout_ms) {
    auto nodes = link.run(admin::ask_listed(link.cluster(), timeout_ms, own_row()));
    // Nodes with older members may have been declared lost, and have a leader of their own. As in
    // the client, a node without peers is not believed.
    std::uint64_t newest = 0;
    for (const auto& node : nodes) {
      if (!node.peers.empty()) newest = std::max(newest, node.members_revision);
    }
    std::erase_if(nodes, [&](const auto& node) { return node.members_revision < newest; });
    const NodeId leader = leader_of(nodes);
    const bool is_there =
        std::ranges::any_of(nodes, [&](const auto& node) { return node.node == leader; });
    if (leader == kNoNode || is_there) return nodes;
    nodes.push_back(link.run(
        link.cluster().status(leader, std::min(kAnswerMsMax, cluster_.timeout_ms), own_row())));
    return nodes;
  }

  /// The status of --node, which --cluster need not have. It throws if the group is elsewhere.
  [[nodiscard]] std::vector<client::NodeStatus> ask_one(Link& link, std::uint32_t timeout_ms) {
    std::vector<client::NodeStatus> nodes{
        link.run(link.cluster().status(NodeId(node_), timeout_ms, own_row()))};
    const auto is_absent = [this](const auto& row) {
      return row.group == GroupId(group_) && row.elsewhere;
    };
    if (std::ranges::any_of(nodes.front().groups, is_absent)) {
      throw Failure(fmt::format(
          "node {} has no copy of group {}: leave out --node, or see 'sluice group list'", node_,
          group_));
    }
    return nodes;
  }

  /// An error waits in problem_, so that the entries before it are written.
  [[nodiscard]] bool has_copy(Link& link) try {
    (void)ask_one(link, cluster_.timeout_ms);
    return true;
  } catch (const Stopped&) {
    return false;
  } catch (const Failure& failure) {
    problem_ = failure.what();
    return false;
  }

  /// A status may lack a group that is new: a node that has just started hears of it from others.
  /// It answers a read with kUnknownGroup only once it knows.
  [[nodiscard]] bool is_unknown_group(Link& link) {
    const Errc code = link.run(link.cluster().read({.group = GroupId(group_),
                                                    .count_max = 1,
                                                    .node = NodeId(node_),
                                                    .level = client::ReadLevel::kCommitted},
                                                   std::min(kAnswerMsMax, cluster_.timeout_ms)))
                          .code;
    if (code == Errc::kForbidden) throw Failure(explain(Errc::kForbidden));
    return code == Errc::kUnknownGroup;
  }

  /// The leader that the nodes name.
  [[nodiscard]] NodeId leader_of(const std::vector<client::NodeStatus>& nodes) const {
    NodeId leader;
    Term newest;
    for (const client::NodeStatus& node : nodes) {
      for (const client::GroupState& group : node.groups) {
        const bool says = group.group == GroupId(group_) && group.leader != kNoNode;
        if (!says || group.term < newest) continue;
        leader = group.leader;
        newest = group.term;
      }
    }
    return leader;
  }

  [[nodiscard]] std::string beyond_end(Index last) const {
    const std::string text = explain_beyond_end(Index(from_), last, "--from", "--beyond-end");
    return node_ == 0 ? text : fmt::format("as far as node {} knows, {}", node_, text);
  }

  void begin(std::optional<Index> end) {
    client::CursorOptions options;
    options.group = GroupId(group_);
    options.from = Index(from_);
    options.end = end;
    options.follow = follow_;
    options.beyond_end = beyond_end_;
    options.with_counts = partition_ != nullptr && partition_->needs_counts;
    options.node = NodeId(node_);
    if (count_ <= 10'000) options.count_max = static_cast<std::uint32_t>(count_);
    options.timeout_ms = cluster_.timeout_ms;
    options.wait_ms = std::min(kFollowWaitMs, cluster_.timeout_ms / 2);
    if (!is_linearizable()) options.level = client::ReadLevel::kCommitted;
    end_ = end.value_or(Index{});
    cursor_.emplace(options);
  }

  bool finished(const Link& link) {
    if (!problem_.empty() || link.stopped() || output_->error() != 0) return true;
    return complete();
  }

  [[nodiscard]] bool complete() const {
    if (printed_ >= count_ || (need() == Need::kOutcome && !follow_)) return true;
    return need() == Need::kNothing && cursor_->state() == Cursor::State::kEnd;
  }

  void ask(client::Client& client) {
    cursor_->ask(client, 0);
    if (waiting_since_ns_ == 0) waiting_since_ns_ = monotonic_ns();
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    const Index next_before = cursor_->next();
    if (end_ == Index{}) end_ = outcome.commit_index;
    take_outcome(outcome);
    if (cursor_->next() != next_before || need() != Need::kNothing) waiting_since_ns_ = 0;
    if (!follow_ && problem_.empty() && !paused_ && !complete()) check_progress();
  }

  [[nodiscard]] bool is_overdue() const {
    return monotonic_ns() - waiting_since_ns_ >= cluster_.timeout_ms * kMs;
  }

  void ask_again_in(std::uint64_t ns) {
    paused_ = true;
    resume_ns_ = monotonic_ns() + ns;
  }

  /// The end was committed somewhere, so entries up to it must come, unless what knew them is gone.
  void check_progress() {
    if (waiting_since_ns_ == 0 || !is_overdue()) return;
    problem_ = fmt::format(
        "nothing came from index {} on for {} ms, though a node has said that the entries up to "
        "{} are committed",
        cursor_->next().value(), cluster_.timeout_ms, end_.value());
  }

  void take_outcome(const client::ReadOutcome& outcome) {
    const std::span<const client::Entry> entries = cursor_->take(outcome);
    if (cursor_->state() == Cursor::State::kTrimmed && printer_) {
      bool goes_on = true;
      with_printer([&] { goes_on = printer_->on_trimmed(cursor_->first_index()); });
      if (goes_on) return;
    }
    if (cursor_->state() == Cursor::State::kTrimmed && outcome.counts) {
      problem_ = fmt::format("the next records are deleted: the partition starts at offset {}",
                             outcome.counts->trimmed);
      return;
    }
    if (cursor_->state() == Cursor::State::kTrimmed) {
      problem_ = fmt::format("index {} was trimmed: the group begins at {} (--from {})",
                             cursor_->next().value(), cursor_->first_index().value(),
                             cursor_->first_index().value());
      return;
    }
    if (cursor_->state() == Cursor::State::kFailed) return on_failed(cursor_->code());
    complained_ = awaits_repair_ = false;
    for (const client::Entry& entry : entries) {
      if (entry.internal || printed_ >= count_) continue;
      printer_ ? with_printer([&] { printer_->print(outcome, entry); }) : print(entry);
    }
  }

  void on_failed(Errc code) {
    if (code == Errc::kNotLeader) {  // as is_unknown_group() says
      doubts_copy_ = node_ != 0;
      if (is_overdue()) {
        if (!follow_) {
          problem_ = kNotHeardYet;
          return;
        }
        if (!std::exchange(complained_, true))
          fmt::print(stderr, "sluice read: {}\n", kNotHeardYet);
      }
      return ask_again_in(kRetryNs / 4);
    }
    if (follow_ && (code == Errc::kUnreachable || code == Errc::kDamaged || is_unknown(code))) {
      const char* const why =
          code == Errc::kDamaged ? "an entry waits for its repair" : "no node answers";
      if (!complained_) fmt::print(stderr, "sluice read: {}; trying on\n", why);
      complained_ = true;
      return ask_again_in(kRetryNs);
    }
    // The node is fetching it. Without --node, the client has tried for the whole time-out.
    if (code == Errc::kDamaged && node_ != 0 && !is_overdue()) {
      awaits_repair_ = true;
      return ask_again_in(kRetryNs / 4);
    }
    if (code == Errc::kTimeout && awaits_repair_) code = Errc::kDamaged;
    if (code == Errc::kConflict) {
      from_ = cursor_->next().value();
      problem_ = beyond_end(cursor_->last_index());
    } else if (code != Errc::kTimeout) {
      problem_ = explain(code);
    } else if (is_linearizable()) {
      problem_ = "no majority of the nodes confirmed the read in time: check that they run";
    } else {
      problem_ = "no node answered in time: check that they run";
    }
  }

  [[nodiscard]] Need need() const { return printer_ ? printer_->need() : Need::kNothing; }

  /// An error waits in problem_, so that the records before it are written.
  template <class Function>
  void with_printer(Function function) {
    if (!problem_.empty()) return;
    const std::uint64_t before = printer_->count();
    try {
      function();
    } catch (const std::runtime_error& error) {
      problem_ = error.what();
    }
    printed_ += printer_->count() - before;
  }

  void serve_printer(Link& link) {
    link.wake();
    if (need() == Need::kBaseStep) return with_printer([&] { printer_->print_from_base(); });
    paused_ = need() != Need::kResume;
    resume_ns_ = monotonic_ns() + kRetryNs / 4;
    from_ = printer_->resume().value();
    begin(follow_ || (is_linearizable() && !until_ns_) ? std::nullopt : std::optional(end_));
  }

  void print(const client::Entry& entry) {
    ++printed_;
    output_->write(format_ == "raw" ? as_text(entry.data) : json_of(entry).dump());
    output_->write("\n");
  }

  [[nodiscard]] static Json json_of(const client::Entry& entry) {
    Json json = entry_json(entry);
    std::string time = moment_text(entry.time_ns);
    json["time"] =
        time.insert(time.size() - 1, fmt::format(".{:09}", entry.time_ns % (1000 * kMs)));
    json["time_ms"] = entry.time_ns / kMs;
    return json;
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0;
  std::uint64_t from_ = 1;
  std::string since_, until_;
  std::optional<std::uint64_t> until_ns_;
  std::uint64_t last_ = 0;  // 0: not given
  bool prints_times_ = false;
  std::string consumer_;
  std::vector<std::string> offsets_groups_;
  std::uint64_t count_ = 0;
  bool follow_ = false;
  bool beyond_end_ = false;
  std::string format_ = "raw";
  std::uint32_t node_ = 0;
  std::string level_ = "linearizable";
  bool has_level_ = false;
  TopicReadOptions topic_;
  const PartitionRead* partition_ = nullptr;  // with --topic
  bool has_read_one_ = false;                 // of the partitions

  std::optional<PartitionPrinter> printer_;
  std::optional<Cursor> cursor_;
  bool leaderless_ = false;           // end_ may be too low
  bool is_time_unconfirmed_ = false;  // the index of --since or --until may be too low
  bool paused_ = false;               // until resume_ns_
  bool complained_ = false;
  bool awaits_repair_ = false;
  bool doubts_copy_ = false;  // the group may have left --node
  std::uint64_t resume_ns_ = 0;
  std::uint64_t waiting_since_ns_ = 0;  // asked since then without a new entry; 0: not asked
  Index end_;                           // without --follow, once it is known
  std::uint64_t printed_ = 0;
  std::string problem_;
  OutputWriter* output_ = nullptr;
};

}  // namespace

std::unique_ptr<Command> make_read_command() { return std::make_unique<Read>(); }

}  // namespace sluice::tools
