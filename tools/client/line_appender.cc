#include "tools/client/line_appender.h"

#include <algorithm>
#include <utility>

#include "tools/cli/text.h"

namespace sluice::tools {
namespace {

client::AppendOutcome refused_with(Errc code) {
  client::AppendOutcome outcome;
  outcome.status = client::Status::kRefused;
  outcome.code = code;
  return outcome;
}

/// Only this line is at fault, so the lines before it can still land.
bool is_of_one_line(Errc code) { return code == Errc::kTooLarge || code == Errc::kInvalidRequest; }

/// Returns the error for lines that were not sent, because an earlier line ended with `code`.
Errc as_refusal(Errc code) {
  if (is_of_one_line(code)) return Errc::kSequenceGap;
  return is_unknown(code) ? Errc::kUnreachable : code;
}

/// The line is not at fault: others before it are, or the cluster forgot the producer.
bool lands_in_next_epoch(Errc code) {
  return code == Errc::kSequenceGap || code == Errc::kUnknownProducer;
}

}  // namespace

LineAppender::LineAppender(const Options& options, RandomId random, OnFailed on_failed)
    : options_(options),
      on_failed_(std::move(on_failed)),
      producer_({.group = options.group, .timeout_ms = options.timeout_ms}, std::move(random)) {}

bool LineAppender::has_room() const {
  return outstanding_ + waiting_.size() < options_.lines_max && bytes_ < options_.bytes_max;
}

void LineAppender::add(std::uint64_t line, std::string_view text, std::uint32_t records,
                       Codec codec) {
  bytes_ += text.size();
  waiting_.push_back({line, std::string(text), records, codec});
}

void LineAppender::refuse(std::uint64_t line, Errc code) {
  end_at(line, code);
  fail({line, {}}, refused_with(code));
}

void LineAppender::end_at(std::uint64_t line, Errc code) {
  if (ended_ && ended_at_ <= line) return;
  ended_ = code;
  ended_at_ = line;
}

void LineAppender::submit(client::Client& client) {
  // Lines can wait in front of the failed one. A failure of the cluster would meet them too.
  if (ended_) refuse_waiting(*ended_, is_conditional() || is_of_one_line(*ended_) ? ended_at_ : 0);
  if (waiting_.empty()) return;
  if (producer_.can_begin() || producer_.state() == client::Producer::State::kFailed) {
    std::ranges::sort(waiting_, {}, &Line::number);
    producer_.begin(client, kBeginTag);
  }
  while (producer_.state() == client::Producer::State::kOpen && !waiting_.empty()) {
    if (free_.empty()) {
      free_.push_back(static_cast<std::uint32_t>(slots_.size()));
      slots_.emplace_back();
    }
    const std::uint32_t slot = free_.back();
    free_.pop_back();
    slots_[slot] = std::move(waiting_.front());
    waiting_.pop_front();
    ++outstanding_;
    client::Condition condition = options_.condition;
    if (is_conditional() && any_sent_) condition = {client::Condition::Kind::kLastIsMine, {}, {}};
    any_sent_ = true;
    if (const Line& line = slots_[slot]; line.records == 0) {
      producer_.append(client, kFirstTag + slot, as_bytes(line.text), condition);
    } else {
      producer_.append_atomic(client, kFirstTag + slot, as_bytes(line.text), line.records,
                              line.codec, condition);
    }
  }
}

void LineAppender::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  if (tag == kBeginTag) return on_begin(outcome);
  const auto slot = static_cast<std::uint32_t>(tag - kFirstTag);
  const Line line = std::move(slots_[slot]);
  free_.push_back(slot);
  --outstanding_;
  producer_.take(outcome);
  if (outcome.status == client::Status::kOk) {
    ++acknowledged_;
    last_index_ = std::max(last_index_, outcome.index + (std::max(line.records, 1u) - 1));
    bytes_ -= line.text.size();
    return;
  }
  if (is_conditional()) {
    // Lines behind the first failed one are refused because of it.
    end_at(line.number, outcome.code);
    const bool follows =
        outcome.status == client::Status::kRefused && outcome.code == Errc::kSequenceGap;
    if (follows) return fail(line, refused_with(as_refusal(*ended_)));
  } else if (outcome.status == client::Status::kRefused && lands_in_next_epoch(outcome.code)) {
    // Only a line that is in no log may go out again.
    waiting_.push_back(line);
    return;
  } else {
    end_at(line.number, outcome.code);
  }
  fail(line, outcome);
}

void LineAppender::on_begin(const client::AppendOutcome& outcome) {
  producer_.take_begin(outcome);
  if (producer_.state() != client::Producer::State::kFailed) return;
  end_at(0, producer_.code());
  refuse_waiting(producer_.code(), 0);
}

/// None of these was sent.
void LineAppender::refuse_waiting(Errc code, std::uint64_t behind) {
  const client::AppendOutcome refused = refused_with(as_refusal(code));
  std::deque<Line> kept;
  for (Line& line : std::exchange(waiting_, {})) {
    if (line.number > behind) {
      fail(line, refused);
    } else {
      kept.push_back(std::move(line));
    }
  }
  waiting_ = std::move(kept);
}

void LineAppender::fail(const Line& line, const client::AppendOutcome& outcome) {
  bytes_ -= line.text.size();
  if (outcome.status == client::Status::kRefused)
    first_left_ = std::min(first_left_.value_or(line.number), line.number);
  failed_bytes_ = line.text.size();
  on_failed_(line.number, outcome);
}

}  // namespace sluice::tools
