#include "engine/session/calls.h"

#include <algorithm>
#include <limits>

#include "engine/io/make_io.h"

namespace sluice {

namespace session {
namespace {

template <class Answer>
void call_back(std::uint64_t tag, const Answer& answer) {
  using Callback = Calls::Callback<Answer>;
  (*std::unique_ptr<Callback>(reinterpret_cast<Callback*>(tag)))(answer);
}

}  // namespace

std::unexpected<Error> refusal(Errc code, std::string message) {
  return std::unexpected(Error{code, std::move(message)});
}

std::string name_of(GroupId group) { return "group " + std::to_string(group.value()); }

Error offsets_are_private(GroupId group) {
  return {Errc::kInvalidRequest,
          name_of(group) + " is the offsets group: only consumers change it"};
}

Batch copy_entries(std::span<const client::Entry> entries, const Offset& offset) {
  std::size_t size_bytes = 0;
  for (const client::Entry& entry : entries) size_bytes += entry.data.size();
  const auto memory = std::make_shared_for_overwrite<std::byte[]>(size_bytes);
  Batch batch{.entries = {}, .offset = offset, .memory = memory};
  batch.entries.reserve(entries.size());
  std::byte* at = memory.get();
  for (const client::Entry& entry : entries) {
    if (entry.internal) continue;
    batch.entries.emplace_back(entry).data = {at, entry.data.size()};
    // With gcc 12, std::ranges::copy() moves these bytes one by one.
    at = std::copy_n(entry.data.data(), entry.data.size(), at);
  }
  return batch;
}

Outcome<void> Calls::open(client::Options options, std::uint32_t timeout_ms) {
  int error = 0;
  auto made_io = io::make_io({.submission_entries = 256, .completion_entries = 2048}, error);
  if (!made_io) return refusal(Errc::kIo, io::explain_io_error(error));
  own_io_ = std::move(*made_io);
  return open(std::move(options), timeout_ms, *own_io_);
}

Outcome<void> Calls::open(client::Options options, std::uint32_t timeout_ms, io::Io& io) {
  timeout_ms_ = timeout_ms;
  compresses_ = options.compression != Codec::kNone;
  io_ = &io;
  // The session has the bound, and refuses a call before it has a sequence.
  options.inflight_bytes_max = std::numeric_limits<std::uint64_t>::max() / 2;
  std::string what;
  auto made = client::Client::make(std::move(options), *io_, *this, what);
  if (!made) return refusal(made.error(), what);
  client_ = std::move(*made);
  return {};
}

void Calls::log_end(GroupId group, Callback<client::LogEndOutcome> callback) const {
  client_->log_end(tag(std::move(callback)), {.group = group, .timeout_ms = timeout_ms_});
}

void Calls::note_name(GroupId group, std::string name) {
  constexpr std::size_t kNamesMax = 8192;  // more than a cluster has at one time
  names_[group] = std::move(name);
  if (names_.size() > kNamesMax) names_.erase(names_.begin());
}

std::string Calls::name_of(GroupId group) const {
  const auto found = names_.find(group);
  return session::name_of(group) + (found == names_.end() ? "" : " (" + found->second + ")");
}

std::unexpected<Error> Calls::explain(GroupId group, Errc code, bool unknown) const {
  return explain(name_of(group), code, unknown);
}

std::unexpected<Error> Calls::explain(const std::string& subject, Errc code, bool unknown) const {
  // For the caller, kShuttingDown means that the session is closed.
  if (code == Errc::kShuttingDown || code == Errc::kNotLeader) code = Errc::kUnreachable;
  std::string why;
  if (code == Errc::kUnknownGroup) {
    why = "it does not exist (sluice group create makes groups)";
  } else if (code == Errc::kTooLarge) {
    why = "the entry does not fit into batch_bytes_max of the client or of the cluster";
  } else if (code == Errc::kNoSpace) {
    why = "a disk is full: trim logs, or add space";
  } else if (code == Errc::kVersionInactive && compresses_) {
    why = "the cluster does not take compressed batches yet (sluice upgrade activates them)";
  } else if (code == Errc::kInvalidRequest) {
    why = client_->why_invalid();
  } else {
    why = code == Errc::kUnreachable || is_unknown(code)
              ? "no leader answered within " + std::to_string(timeout_ms_) + " ms"
              : "refused as " + std::string(code_name(code));
    if (!client_->last_refusal().empty()) {
      why += " (last refusal: " + std::string(client_->last_refusal()) + ")";
    }
  }
  if (unknown) why += "; the request may have taken effect";
  return std::unexpected(Error{code, subject + ": " + why, unknown});
}

std::unexpected<Error> Calls::explain(const client::MembersOutcome& outcome, bool changes) const {
  auto failure = explain("the cluster", outcome.code, changes && is_unknown(outcome.code));
  if (!outcome.message.empty() && !failure.error().unknown) {
    failure.error().message = outcome.message;
  }
  return failure;
}

void Calls::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  call_back(tag, outcome);
}
void Calls::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  call_back(tag, outcome);
}
void Calls::on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) {
  call_back(tag, outcome);
}
void Calls::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  call_back(tag, outcome);
}
void Calls::on_status(std::uint64_t tag, const client::NodeStatus& status) {
  call_back(tag, status);
}
void Calls::on_members(std::uint64_t tag, const client::MembersOutcome& outcome) {
  call_back(tag, outcome);
}
void Calls::on_transfer(std::uint64_t tag, const client::TransferOutcome& outcome) {
  call_back(tag, outcome);
}

}  // namespace session
}  // namespace sluice
