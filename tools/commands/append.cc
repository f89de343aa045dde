// sluice append: each line of a file or of standard input becomes one entry.
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <optional>
#include <string>

#include "engine/admin/errors.h"
#include "engine/admin/groups.h"
#include "tools/cli/errors.h"
#include "tools/cli/input_reader.h"
#include "tools/cli/progress.h"
#include "tools/cli/text.h"
#include "tools/client/answers.h"
#include "tools/client/cluster_name.h"
#include "tools/client/failed_lines.h"
#include "tools/client/group_lookup.h"
#include "tools/client/line_appender.h"
#include "tools/client/link.h"
#include "tools/client/owners.h"
#include "tools/client/pipe_request.h"
#include "tools/commands/commands.h"
#include "tools/commands/kafka/topic_append.h"
#include "wire/copy_notes.h"

namespace sluice::tools {
namespace {

/// Lines above this are not even held: no cluster takes them (Config::batch_bytes_max).
constexpr std::size_t kLineBytesMax = 16u << 20;
/// JSON takes up to six characters for a byte.
constexpr std::size_t kJsonLineBytesMax = 6 * kLineBytesMax;

class InputFile {
 public:
  explicit InputFile(const std::string& path) {
    if (path.empty() || path == "-") return;
    fd_ = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd_ < 0) throw Failure(fmt::format("cannot read {}: {}", path, std::strerror(errno)));
    struct stat info{};
    if (::fstat(fd_, &info) == 0 && S_ISDIR(info.st_mode))
      throw Failure(fmt::format("cannot read {}: it is a directory", path));
    if (S_ISREG(info.st_mode)) size_bytes_ = static_cast<std::uint64_t>(info.st_size);
  }
  ~InputFile() {
    if (fd_ != STDIN_FILENO) ::close(fd_);
  }
  InputFile(const InputFile&) = delete;
  InputFile& operator=(const InputFile&) = delete;
  [[nodiscard]] int fd() const { return fd_; }
  /// 0: not known.
  [[nodiscard]] std::uint64_t size_bytes() const { return size_bytes_; }

 private:
  int fd_ = STDIN_FILENO;
  std::uint64_t size_bytes_ = 0;
};

class Append : public Command, private client::Events {
 public:
  const char* name() const override { return "append"; }
  const char* summary() const override {
    return "Appends each line of a file or of standard input to a group or a Kafka topic. A line "
           "becomes one entry or record, without its newline. Prints the number of acknowledged "
           "entries and the last index. It stops at the first line that is not acknowledged, "
           "so the log has no hole. Then it names the line to go on from, and the exit status is "
           "1.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_writers(options);
    lookup_.declare_log(options, group_);
    topic_.declare(options);
    cluster_.declare_timeout(options);
    cluster_.declare_batch_bytes(options);
    cluster_.declare_compression(options);
    options.number("if-last", if_last_, {0},
                   "append only if the last entry of the group has this index (0: the group is "
                   "empty). If another writer appends at the same time, the command stops "
                   "(default: no condition)");
    options.choice("format", format_, {"raw", "text", "json"},
                   "raw: the line is the entry. text: the same in UTF-8, without a byte order mark "
                   "and without the CR of CRLF; it also reads UTF-16. json: lines as 'sluice read "
                   "--format json' prints them, for "
                   "entries with any bytes");
    options.flag("print-limit", prints_limit_,
                 "append nothing, and print the size of the largest entry in bytes");
    options.positional("FILE", file_, "file to append; standard input if it is missing or -");
  }

  int run(const OptionSet& given) override {
    json_ = format_ == "json";
    text_ = format_ == "text";
    const bool has_topic = topic_.check(given);
    const InputFile file(file_);
    std::optional<Link> link;
    try_to_name_cluster(link.emplace(cluster_, static_cast<client::Events*>(this)), cluster_);
    if (prints_limit_) {
      given.refuse_unused({"topic", "if-last"}, "with --print-limit");
      fmt::print("{}\n", link->must(link->cluster().entry_bytes_max()));
      return kExitOk;
    }
    if (has_topic) {
      link.reset();
      topic_.run(given, cluster_, file.fd(), format_);
      return kExitOk;
    }
    lookup_.use(*link);
    return lookup_.run([&] { return append(*link, given, file); });
  }

 private:
  int append(Link& link, const OptionSet& given, const InputFile& file) {
    LineAppender::Options options;
    if (given.given("if-last")) options.condition = find_condition(link);
    options.group = GroupId(group_);
    options.timeout_ms = cluster_.timeout_ms;
    lines_ = std::make_unique<LineAppender>(
        options, [&] { return link.io().random(); },
        [&](std::uint64_t line, const client::AppendOutcome& outcome) {
          was_forbidden_ |= outcome.code == Errc::kForbidden;
          failed_.add(line, outcome, outcome.code == Errc::kTooLarge ? sizes(link.client()) : "");
        });
    LineInput input(
        file.fd(), [&] { link.wake(); }, json_ ? kJsonLineBytesMax : kLineBytesMax, json_ || text_);
    pump(link, input, file.size_bytes());
    bar_.clear();
    if (was_forbidden_ && link.refusal().empty() && !link.stopped()) look_for_owner(link);
    failed_.finish();
    if (input.error() != 0)
      fmt::print(
          stderr, "sluice append: reading failed after line {}: {}\n", line_,
          input.error() == EILSEQ ? "the input is not valid UTF-16" : std::strerror(input.error()));
    if (link.stopped())
      fmt::print(stderr, "sluice append: stopped by a signal after line {}\n", line_);
    if (failed_.count() > 0 && !lookup_.legend().empty())
      fmt::print(stderr, "sluice append: {} did not acknowledge all lines\n",
                 lookup_.text_of(GroupId(group_)));
    if (lines_->ended()) say_where_to_go_on(input.is_utf16());
    if (failed_.count() > 0 && !link.refusal().empty())
      fmt::print(stderr, "sluice append: a node refused or closed a connection{}\n",
                 link.refusal());
    fmt::print("acknowledged {} {}, last index {}\n", lines_->acknowledged(),
               lines_->acknowledged() == 1 ? "entry" : "entries", lines_->last_index().value());
    if (!mistake_.empty()) throw Failure(mistake_);
    return failed_.count() == 0 && input.error() == 0 && !link.stopped() ? kExitOk : kExitFailure;
  }

  /// The node gives the same code as for a missing right.
  void look_for_owner(Link& link) {
    const GroupId group(group_);
    const auto claim = link.run(link.cluster().log_end({.group = group, .producer = kCopyClaim}));
    const auto owner = owner_behind(Errc::kForbidden, link, group);
    // These take anybody's appends, except from a copy's claim to its hand-over.
    const bool is_open = !owner || !owner->topic.empty() ||
                         owner->kind == GroupOwner::Kind::kStateMachine ||
                         owner->kind == GroupOwner::Kind::kCopy;
    if (is_open && claim.producer && claim.producer->next == kClaimedByCopy.next()) {
      return failed_.explain_forbidden(
          fmt::format("{} is the target of 'sluice copy'. 'sluice group hand-over {}' ends that",
                      lookup_.text_of(group), group_));
    }
    if (!is_open) {
      return failed_.explain_forbidden(
          fmt::format("{} takes appends only from its owner ({}): name another --group",
                      lookup_.text_of(group), owner_text(*owner)));
    }
    const auto options = link.run(admin::options_of(link.cluster(), group));
    if (!options || !options->writer_only) return;
    failed_.explain_forbidden(fmt::format(
        "{} takes appends only from its writer. 'sluice group set {} --writer-only off' ends that",
        lookup_.text_of(group), group_));
  }

  /// Names the entry at --if-last by its term as well.
  [[nodiscard]] client::Condition find_condition(Link& link) {
    const client::LogEndOutcome end = link.run(link.cluster().log_end(GroupId(group_)),
                                               "stopped by a signal before anything was appended");
    if (end.code != Errc::kOk)
      throw Failure(
          fmt::format("nothing was appended, because the end of the group is not known: {}{}",
                      explain(end.code), link.refusal()));
    if (end.data_index != Index(if_last_))
      throw Failure(fmt::format("nothing was appended: the last entry has index {}, not {}",
                                end.data_index.value(), if_last_));
    return {client::Condition::Kind::kLastIs, end.data_index, end.data_term};
  }

  /// The line from which on nothing is in the log. A user who sends the rest later begins there.
  void say_where_to_go_on(bool is_utf16) const {
    const std::uint64_t next = lines_->first_left().value_or(line_ + 1);
    if (!all_read_)
      fmt::print(stderr, "sluice append: stopped after line {}: no later line was read\n", line_);
    if (all_read_ && next == 1) return;  // nothing at all landed, and that was said
    fmt::print(stderr, "sluice append: go on from line {} ({}){}\n", next,
               is_utf16 ? fmt::format("iconv -f UTF-16 -t UTF-8 FILE | tail -n +{}", next)
                        : fmt::format("tail -n +{} FILE", next),
               failed_.unknown() == 0
                   ? ""
                   : ", and look at the end of the log for the lines whose outcome is unknown");
  }

  void pump(Link& link, LineInput& input, std::uint64_t size_bytes) {
    for (bool more = true;;) {
      if (more && !link.stopped() && !lines_->ended() && mistake_.empty()) {
        more = input.take_lines([this] { return lines_->has_room(); },
                                [this](const LineSplitter::Line& line) { take_line(line); });
        all_read_ = !more;
      } else {
        more = false;
      }
      lines_->submit(link.client());
      if ((!more || lines_->ended() || !mistake_.empty()) && lines_->idle()) return;
      link.turn();
      take_cluster_name(cluster_, link.client());
      bar_.show("bytes acknowledged or under way", bytes_, size_bytes);
    }
  }

  void take_line(const LineSplitter::Line& line) {
    if (!mistake_.empty()) return;
    ++line_;
    bytes_ += line.text.size() + 1;
    if (line.too_long) {
      lines_->refuse(line_, Errc::kTooLarge);
    } else if (const std::string_view why = text_ ? why_no_line(line.text) : ""; !why.empty()) {
      mistake_ = fmt::format("stopped before line {}: {}", line_, why);
    } else if (text_) {
      lines_->add(line_,
                  line.text.substr(0, line.text.size() - (line.text.ends_with('\r') ? 1 : 0)));
    } else if (!json_) {
      if (!has_warned_) warn_of_foreign_text(line.text);
      lines_->add(line_, line.text);
    } else if (line.text.find_first_not_of(" \t\r") == std::string_view::npos) {
      return;
    } else if (const auto entry = parse_entry_line(line.text)) {
      lines_->add(line_, entry->data, entry->records, entry->codec);
    } else {
      mistake_ = fmt::format("stopped before line {}: {}", line_,
                             is_utf8(line.text) ? entry.error() : why_no_line(line.text));
    }
  }

  /// Explains why the line that has just failed is too large.
  [[nodiscard]] std::string sizes(const client::Client& client) const {
    if (lines_->failed_bytes() != 0)
      return admin::explain_too_large(lines_->failed_bytes(), client.entry_bytes_max());
    return fmt::format("the line has more than {} bytes, but the limit of an entry is {}",
                       json_ ? kJsonLineBytesMax : kLineBytesMax, client.entry_bytes_max());
  }

  void warn_of_foreign_text(std::string_view line) {
    const std::string_view found = foreign_text_in(line, line_ == 1);
    if (found.empty()) return;
    has_warned_ = true;
    bar_.clear();
    fmt::print(stderr,
               "sluice append: the input seems to have {} (line {}). The entries keep these bytes; "
               "--format text converts them\n",
               found, line_);
  }

  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override {
    lines_->on_append(tag, outcome);
  }

  ClusterOptions cluster_;
  GroupLookup lookup_{cluster_};
  std::uint32_t group_ = 0;
  TopicAppend topic_;
  std::uint64_t if_last_ = 0;
  std::string file_;
  std::string format_ = "raw";
  bool prints_limit_ = false;
  bool json_ = false, text_ = false;
  bool has_warned_ = false, was_forbidden_ = false;
  std::string mistake_;  // in a line of JSON: no later line is appended
  std::unique_ptr<LineAppender> lines_;
  ProgressBar bar_;
  std::uint64_t line_ = 0;   // lines taken from the input
  std::uint64_t bytes_ = 0;  // of these
  bool all_read_ = false;
  FailedLines failed_{[this](const std::string& text) {
    bar_.clear();
    fmt::print(stderr, "{}\n", text);
  }};
};

}  // namespace

std::unique_ptr<Command> make_append_command() { return std::make_unique<Append>(); }

}  // namespace sluice::tools
