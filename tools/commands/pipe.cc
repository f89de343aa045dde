// sluice pipe: requests as JSON lines on standard input, answers as JSON lines on standard output.
#include <fmt/format.h>
#include <unistd.h>

#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "engine/admin/errors.h"
#include "tools/cli/errors.h"
#include "tools/cli/input_reader.h"
#include "tools/cli/json.h"
#include "tools/cli/output_writer.h"
#include "tools/cli/text.h"
#include "tools/client/answers.h"
#include "tools/client/cluster_name.h"
#include "tools/client/line_appender.h"
#include "tools/client/link.h"
#include "tools/client/pipe_request.h"
#include "tools/client/placed_read.h"
#include "tools/commands/commands.h"

namespace sluice::tools {
namespace {

/// An entry of 16 MiB, every byte of it escaped as \u0000, and the fields around it.
constexpr std::size_t kRequestBytesMax = 100u << 20;
/// Answers that wait for their reader; above it no more requests are taken.
constexpr std::size_t kAnswerBytesMax = 16u << 20;

class Pipe : public Command, private client::Events {
 public:
  const char* name() const override { return "pipe"; }
  const char* summary() const override {
    return "Appends and reads for scripts, by JSON lines. Reads a JSON request from each line of "
           "standard input, and writes a JSON "
           "answer with the id of the request to standard output. Answers can come in another "
           "order. Operations: append, read, status, epoch, end, trim (docs/library/pipe.md has "
           "their fields). Ends after the last answer when the input has ended.";
  }

  void declare(OptionSet& options) override {
    cluster_.declare_for_writers(options);
    cluster_.declare_timeout(options);
    cluster_.declare_batch_bytes(options);
    cluster_.declare_compression(options);
    options.number("to-group", to_group_, {0, 0xFFFF'FFFF},
                   "the group that takes lines of 'sluice read --format json'. The first one that "
                   "fails stops the later ones, and the exit status is 1");
    options.size("inflight-bytes-max", inflight_bytes_max_, {1u << 16, 128u << 20},
                 "bytes of unanswered requests; above it the command reads no more input. A read "
                 "counts as a whole batch");
    options.number("inflight-max", inflight_max_, {1, 1'000'000},
                   "number of unanswered requests; above it the command reads no more input");
  }

  int run(const OptionSet&) override {
    Link link(cluster_, this);
    try_to_name_cluster(link, cluster_);
    OutputWriter output(STDOUT_FILENO, [&] { link.wake(); });
    output_ = &output;
    client_ = &link.client();
    entries_.emplace(
        LineAppender::Options{.group = GroupId(to_group_), .timeout_ms = cluster_.timeout_ms},
        [&] { return link.io().random(); },
        [this](std::uint64_t, const client::AppendOutcome& outcome) { fail_entry(outcome); });
    {
      LineInput input(STDIN_FILENO, [&] { link.wake(); }, kRequestBytesMax);
      pump(link, input);
      if (input.error() != 0)
        throw Failure(fmt::format("reading failed: {}", std::strerror(input.error())));
    }
    output.drain();
    output.check();
    if (has_entries_ && entries_->ended()) {
      throw Failure(fmt::format("only the first {} entries of the input were acknowledged",
                                entries_->acknowledged()));
    }
    return kExitOk;
  }

 private:
  struct Pending {
    std::string id;  // as JSON
    std::uint64_t size_bytes = 0;
    std::size_t entry_bytes = 0;  // of an append
    NodeId node;                  // of a status
    std::uint32_t timeout_ms = 0;
    Index first;  // of a trim
    GroupId group;
    std::optional<PlacedRead> read;  // empty: of another request, or one that may lie anywhere
  };

  void pump(Link& link, LineInput& input) {
    for (bool more = true;;) {
      more = more && !link.stopped() &&
             input.take_lines([this] { return has_room(); },
                              [this](const LineSplitter::Line& line) { take_line(line); });
      const bool was_full = !entries_->has_room();
      entries_->submit(*client_);
      if (was_full && entries_->has_room()) link.wake();  // it has refused its lines
      output_->flush();
      if ((!more && pending_ == 0 && entries_->idle()) || output_->error() != 0) return;
      link.turn();
      output_->flush();
    }
  }

  [[nodiscard]] bool has_room() const {
    return pending_ < inflight_max_ && inflight_bytes_ < inflight_bytes_max_ &&
           output_->pending_bytes() < kAnswerBytesMax && entries_->has_room();
  }

  void take_line(const LineSplitter::Line& line) {
    ++line_;
    if (line.too_long) {
      refuse({"null", "the line is too long"});
    } else if (line.text.find_first_not_of(" \t\r") != std::string_view::npos) {
      ask(line.text);
    }
  }

  void refuse(const PipeMistake& mistake) {
    answer(mistake.id, invalid_json(mistake.message));
    if (!mistake.has_op) entries_->end_at(line_, Errc::kInvalidRequest);
  }

  [[nodiscard]] Json json_of(const client::AppendOutcome& outcome, std::size_t entry_bytes) const {
    Json result = append_json(outcome);
    if (outcome.code == Errc::kTooLarge)
      result["message"] = admin::explain_too_large(entry_bytes, client_->entry_bytes_max());
    return result;
  }

  void fail_entry(const client::AppendOutcome& outcome) {
    Json result = json_of(outcome, entries_->failed_bytes());
    if (outcome.code == Errc::kSequenceGap) {
      result.erase("expected_sequence");
      result["message"] = "an earlier line was not appended";
    }
    answer("null", result);
  }

  void ask(std::string_view line) {
    std::expected<PipeRequest, PipeMistake> request = parse_pipe_request(line, cluster_.timeout_ms);
    if (!request) return refuse(request.error());
    if (const auto* entry = std::get_if<PipeEntry>(&request->what)) {
      has_entries_ = true;
      return entries_->add(line_, entry->data, entry->records, entry->codec);
    }
    const bool is_read = std::holds_alternative<PipeRead>(request->what);
    // The size of a read's answer is not known yet: it counts as the largest answer of a node.
    const std::uint64_t size_bytes = line.size() + (is_read ? cluster_.batch_bytes_max : 0);
    const std::uint64_t tag = keep(std::move(request->id), size_bytes);
    if (const auto* append = std::get_if<PipeAppend>(&request->what)) {
      const auto data = as_bytes(append->data);
      requests_[tag].entry_bytes = data.size();
      if (append->records != 0) {
        client_->append_atomic(tag, append->options, data, append->records, append->codec);
      } else {
        client_->append(tag, append->options, data);
      }
    } else if (const auto* epoch = std::get_if<PipeEpoch>(&request->what)) {
      client_->begin_epoch(tag, epoch->options);
    } else if (const auto* end = std::get_if<PipeEnd>(&request->what)) {
      client_->log_end(tag, end->options);
    } else if (const auto* read = std::get_if<PipeRead>(&request->what)) {
      begin_read(tag, *read);
    } else if (const auto* trim = std::get_if<PipeTrim>(&request->what)) {
      requests_[tag].first = trim->first;
      client_->trim(tag, trim->group, trim->first, trim->timeout_ms);
    } else {
      const PipeStatus& status = std::get<PipeStatus>(request->what);
      requests_[tag].node = status.node;
      requests_[tag].timeout_ms = status.timeout_ms;
      client_->status(tag, status.node, status.timeout_ms);
    }
  }

  void begin_read(std::uint64_t tag, const PipeRead& read) {
    Pending& request = requests_[tag];
    request.group = read.options.group;
    if (read.beyond_end) return client_->read(tag, read.options);
    request.read.emplace(read.options, known_ends_[request.group]);
    client_->read(tag, request.read->question());
  }

  std::uint64_t keep(std::string id, std::uint64_t size_bytes) {
    if (free_.empty()) {
      free_.push_back(requests_.size());
      requests_.emplace_back();
    }
    const std::uint64_t tag = free_.back();
    free_.pop_back();
    requests_[tag] = Pending();
    requests_[tag].id = std::move(id);
    requests_[tag].size_bytes = size_bytes;
    ++pending_;
    inflight_bytes_ += size_bytes;
    return tag;
  }

  void finish(std::uint64_t tag, const Json& result) {
    Pending& request = requests_.at(tag);
    take_cluster_name(cluster_, *client_);
    answer(request.id, result);
    --pending_;
    inflight_bytes_ -= request.size_bytes;
    free_.push_back(tag);
  }

  /// `result`: an object with at least one field.
  void answer(std::string_view id, const Json& result) {
    output_->write("{\"id\":");
    output_->write(id);
    output_->write(",");
    output_->write(result.dump(-1, ' ', false, Json::error_handler_t::replace).substr(1));
    output_->write("\n");
  }

  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override {
    if (tag < LineAppender::kFirstTag)
      return finish(tag, json_of(outcome, requests_.at(tag).entry_bytes));
    take_cluster_name(cluster_, *client_);
    const std::uint64_t before = entries_->acknowledged();
    entries_->on_append(tag, outcome);
    if (entries_->acknowledged() > before) answer("null", append_json(outcome));
  }
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override {
    Pending& request = requests_.at(tag);
    const std::optional<Json> answer =
        request.read ? request.read->take(outcome) : std::optional<Json>(read_json(outcome));
    if (!answer) return client_->read(tag, request.read->question());
    // Later it can be lower: where another node answers, or behind `sluice recover`.
    if (outcome.code == Errc::kOk) known_ends_[request.group] = outcome.commit_index;
    finish(tag, *answer);
  }
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override {
    finish(tag, log_end_json(outcome));
  }
  void on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) override {
    Json result;
    result["ok"] = outcome.code == Errc::kOk;
    if (outcome.code == Errc::kOk) {
      result["first_index"] = outcome.first_index.value();
    } else {
      result["error"] = result["code"] = code_name(outcome.code);
      result["message"] = explain_trim(outcome.code, requests_.at(tag).first);
    }
    finish(tag, result);
  }
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override {
    // Damage and scrubbing are in the figures, which take a second request.
    auto first = without_figures_.extract(tag);
    if (first.empty() && status.reachable) {
      without_figures_.emplace(tag, status);
      return client_->figures(tag, status.node, requests_.at(tag).timeout_ms);
    }
    client::NodeStatus named = first.empty() ? status : std::move(first.mapped());
    named.figures = status.figures;
    if (named.node == kNoNode) named.node = requests_.at(tag).node;
    Json result;
    result["ok"] = true;
    result.update(status_json(named));
    finish(tag, result);
  }

  std::map<std::uint64_t, client::NodeStatus> without_figures_;  // by tag
  ClusterOptions cluster_;
  std::uint32_t to_group_ = 0;
  std::optional<LineAppender> entries_;  // the lines of `sluice read`
  bool has_entries_ = false;
  std::uint64_t line_ = 0;
  std::uint64_t inflight_bytes_max_ = 64u << 20;
  std::uint32_t inflight_max_ = 100'000;
  client::Client* client_ = nullptr;
  OutputWriter* output_ = nullptr;
  std::vector<Pending> requests_;                  // by tag
  std::unordered_map<GroupId, Index> known_ends_;  // committed, as the last answer had it
  std::vector<std::uint64_t> free_;                // tags
  std::size_t pending_ = 0;
  /// Request lines, which are never shorter than their data, and room for what reads bring.
  std::uint64_t inflight_bytes_ = 0;
};

}  // namespace

std::unique_ptr<Command> make_pipe_command() { return std::make_unique<Pipe>(); }

}  // namespace sluice::tools
