#include "tools/listeners/redis/move/source.h"

#include <algorithm>

#include "tools/system/text.h"

namespace sluice::redis {
namespace {

constexpr std::chrono::milliseconds kSignInterval(500);

std::uint64_t number_from(const SourceLink& link, std::string_view text) {
  const std::optional<std::uint64_t> number = system::number_in(text);
  if (!number)
    link.fail("sends \"" + std::string(text.substr(0, 80)) + "\" in the place of a number");
  return *number;
}

}  // namespace

SourceLink& Source::control() {
  return control_ ? *control_ : control_.emplace(options_, is_stopping_);
}

std::string Source::ask_info_of_primary() {
  std::string info = control().call({"INFO", "replication"}).text;
  if (info_field(info, "role") != "master")
    control().fail("is no primary, so a cut-over could miss writes: name its primary");
  return info;
}

void Source::check(bool needs_pause) {
  control_.reset();
  (void)ask_info_of_primary();
  if (info_field(control().call({"INFO", "cluster"}).text, "cluster_enabled") == "1")
    control().fail("runs in cluster mode, and has only a part of the keys");
  // Redis looks at the rights first, and then refuses this time-out.
  const std::string refusal =
      needs_pause ? control().ask({"CLIENT", "PAUSE", "-1", "WRITE"}).text : "ERR timeout";
  if (!refusal.starts_with("ERR timeout")) {
    control().fail("refuses CLIENT PAUSE, which the cut-over needs (" + refusal +
                   "): allow it, or give --no-pause");
  }
}

// --- as its replica ----------------------------------------------------------------------------

bool Source::attach(const std::string& kind) {
  constexpr std::string_view kValkey = "valkey ", kFull = "+FULLRESYNC ", kContinue = "+CONTINUE";
  control_.reset();  // Redis' `timeout` would close it during the copy
  SourceLink& link = stream_.emplace(options_, is_stopping_);
  tail_ = {};
  link.call({"REPLCONF", "capa", "eof", "capa", "psync2"});
  // Otherwise Valkey writes an older format, which cannot hold all data. Redis refuses it.
  if (kind.starts_with(kValkey))
    (void)link.ask({"REPLCONF", "version", kind.substr(kValkey.size()) + ".0"});
  link.send(can_continue_ ? encode_command({"PSYNC", replication_id_, std::to_string(offset_ + 1)})
                          : encode_command({"PSYNC", "?", "-1"}));
  const std::string answer = link.receive_line();
  if (can_continue_ && answer.starts_with(kContinue)) {
    if (answer.size() > kContinue.size()) replication_id_ = answer.substr(kContinue.size() + 1);
    tail_.add(link.input().view());
    heard_at_ = std::chrono::steady_clock::now();
    return true;
  }
  const std::size_t space = answer.find(' ', kFull.size());
  if (!answer.starts_with(kFull) || space == std::string::npos)
    link.fail("refuses PSYNC: " + answer);
  can_continue_ = false;
  replication_id_ = answer.substr(kFull.size(), space - kFull.size());
  offset_ = number_from(link, std::string_view(answer).substr(space + 1));
  return false;
}

/// From a disk, the RDB follows its size. Otherwise a mark follows it, and then nothing until the
/// first acknowledgement.
void Source::receive_rdb(const std::function<void(std::string_view)>& write) {
  constexpr std::string_view kMarked = "$EOF:";
  SourceLink& link = *stream_;
  const std::string line = link.receive_line();
  if (!line.starts_with('$')) link.fail("sends no RDB: " + line);
  Buffer& input = link.input();
  const auto pass_on = [&](std::size_t size) {
    write(input.view().substr(0, size));
    input.consume(size);
    return size;
  };
  if (line.starts_with(kMarked)) {
    const std::string mark = line.substr(kMarked.size());
    for (; !input.view().ends_with(mark); link.receive_more())
      pass_on(input.size() - std::min(input.size(), mark.size()));
    pass_on(input.size() - mark.size());
    return input.consume(mark.size());
  }
  for (std::uint64_t left = number_from(link, std::string_view(line).substr(1));;) {
    left -= pass_on(std::min<std::uint64_t>(left, input.size()));
    if (left == 0) return;
    link.receive_more();
  }
}

void Source::begin_stream() {
  can_continue_ = true;
  tail_.add(stream_->input().view());
  heard_at_ = std::chrono::steady_clock::now();
  acknowledge();
}

void Source::keep_alive() try {
  const Time now = std::chrono::steady_clock::now();
  if (!stream_ || now < sent_at_ + kSignInterval) return;
  sent_at_ = now;
  stream_->send("\n");
} catch (const Error&) {  // NOLINT(bugprone-empty-catch): the next read reports it
}

void Source::acknowledge() {
  sent_at_ = std::chrono::steady_clock::now();
  stream_->send(encode_command({"REPLCONF", "ACK", std::to_string(offset_)}));
}

std::string_view Source::receive_commands() {
  constexpr int kWaitMs = 20;
  Buffer& input = stream_->input();
  const std::size_t known = input.size();
  const bool has_news = stream_->receive_some(kWaitMs);
  const Time now = std::chrono::steady_clock::now();
  if (has_news) heard_at_ = now;
  if (now - heard_at_ > std::chrono::milliseconds(options_.silence_ms_max))
    stream_->fail("sends nothing to its replica");
  if (now >= sent_at_ + kSignInterval) acknowledge();
  tail_.add(input.view().substr(known));
  return input.view().substr(0, input.size() - tail_.partial_bytes());
}

void Source::advance(std::size_t size_bytes) {
  stream_->input().consume(size_bytes);
  offset_ += size_bytes;
  acknowledge();
}

// --- the cut-over ------------------------------------------------------------------------------

std::uint64_t Source::ask_end() {
  const std::string info = ask_info_of_primary();
  if (info_field(info, "master_replid") != replication_id_)
    control().fail("has begun another history");
  return number_from(control(), info_field(info, "master_repl_offset"));
}

Value Source::ask_subscribers(const std::string& channel) {
  return control().ask({"PUBSUB", "NUMSUB", channel});
}

void Source::pause() {
  constexpr const char* kYearMs = "31536000000";
  may_be_paused_ = true;
  control().call({"CLIENT", "PAUSE", kYearMs, "WRITE"});
}

void Source::resume() try {
  if (!may_be_paused_) return;
  control_.reset();
  SourceOptions options = options_;
  options.silence_ms_max = 5000;
  SourceLink(options, [] { return false; }).call({"CLIENT", "UNPAUSE"});
  may_be_paused_ = false;
} catch (const Error&) {  // NOLINT(bugprone-empty-catch): may_be_paused() tells it
}

}  // namespace sluice::redis
