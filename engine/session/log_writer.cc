#include "engine/session/log_writer.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/session/binding.h"
#include "engine/session/fenced_writer.h"
#include "engine/session/replay.h"
#include "engine/session/runner.h"
#include "engine/session/tenures.h"
#include "wire/batch.h"

namespace sluice::client {

using session::Core;
using session::size_problem;
using Claimed = session::Tenures::Claimed;

struct LogWriter::State {
  State(std::shared_ptr<const void> of, session::Runner& on, std::shared_ptr<session::Claim> own)
      : session(std::move(of)), runner(on), claim(std::move(own)) {}
  State(const State&) = delete;
  State& operator=(const State&) = delete;
  /// The job runs after the appends so far. A closed session has released the log already.
  ~State() {
    if (claim->lease_ms == 0) return;
    (void)runner.post(0, [dropped = claim](Core& core) { core.tenures().drop(dropped); });
  }

  std::shared_ptr<const void> session;
  session::Runner& runner;
  std::shared_ptr<session::Claim> claim;

  /// Runs `claim_log(core)`. A future that nobody takes must not keep the session alive.
  template <class ClaimLog>
  [[nodiscard]] static Future<Outcome<LogWriter>> open(const std::shared_ptr<const void>& of,
                                                       session::Runner& on, ClaimLog claim_log) {
    return on.call<LogWriter>(
        [owner = std::weak_ptr(of), &on, claim_log](Core& core) -> io::Task<Outcome<LogWriter>> {
          const Claimed claimed = co_await claim_log(core);
          if (!claimed) co_return std::unexpected(claimed.error());
          auto alive = owner.lock();
          if (!alive) co_return session::refusal(Errc::kShuttingDown, "the session is closed");
          co_return LogWriter(std::make_shared<State>(std::move(alive), on, *claimed));
        });
  }

  [[nodiscard]] Outcome<Future<Outcome<Written>>> submit(session::Request&& request,
                                                         std::uint32_t records = 0) const {
    const EntryOptions options{.records = records};
    request.writer = &claim->writer;
    request.options = &options;
    return runner.try_append<Written>(request);
  }
};

namespace {

/// It stands before each record of an atomic append.
using RecordSize = std::uint32_t;

/// Returns an index that is not behind the checkpoint's record.
io::Task<Outcome<Index>> first_needed(Core& core, GroupId group, Checkpoint saved) {
  if (saved.sequence == Sequence{}) co_return saved.index;
  const Outcome<Batch> later = co_await session::replay(core.cluster(), core.replay_ends(), group,
                                                        saved, /*wait_ms=*/0, core.is_closing());
  if (!later && later.error().code == Errc::kTrimmed) co_return Index();
  if (!later) co_return std::unexpected(later.error());
  const Index next = later->entries.empty() ? later->offset.next : later->entries.front().index;
  co_return std::min(saved.index, next.prev());
}

}  // namespace

LogWriter::LogWriter(std::shared_ptr<const State> state) : state_(std::move(state)) {}

Future<Outcome<LogWriter>> Session::writer(GroupId group) const { return open_writer(group, {}); }

Future<Outcome<LogWriter>> Session::writer(std::string name) const {
  return open_writer(std::nullopt, std::move(name));
}

Future<Outcome<LogWriter>> Session::open_writer(std::optional<GroupId> number,
                                                std::string name) const {
  return LogWriter::State::open(state_, *state_->runner,
                                [number, name](Core& core) -> io::Task<Claimed> {
                                  Outcome<GroupId> group = number.value_or(GroupId());
                                  if (!number)
                                    group = co_await admin::find_group(core.cluster(), name);
                                  if (!group) co_return std::unexpected(group.error());
                                  if (core.is_offsets_group(*group))
                                    co_return std::unexpected(session::offsets_are_private(*group));
                                  co_return co_await core.tenures().open(*group);
                                });
}

Future<Outcome<LogWriter>> Session::acquire(GroupId group, AcquireOptions options) const {
  return session::Binding::acquire(*this, group, std::move(options), {});
}

Future<Outcome<Tenure>> Session::tenure(GroupId group) const {
  return state_->runner->call<Tenure>(
      [=](Core& core) { return admin::tenure_of(core.cluster(), group); });
}

GroupId LogWriter::group() const { return state_->claim->group; }

Index LogWriter::end() const { return state_->claim->end; }

std::uint64_t LogWriter::token() const { return state_->claim->token; }

/// The failure takes the record's place in the order of the calls, so no later one passes it.
Future<Outcome<Written>> LogWriter::or_stop(Outcome<Future<Outcome<Written>>> taken) const {
  if (taken) return std::move(*taken);
  auto stopped = state_->submit({.refusal = &taken.error()});
  return stopped ? std::move(*stopped) : state_->runner.refuse<Written>(std::move(stopped.error()));
}

Future<Outcome<Written>> LogWriter::append(std::span<const std::byte> record) const {
  if (auto problem = size_problem(record.size())) return or_stop(std::unexpected(*problem));
  return or_stop(state_->submit({.data = record}));
}

Future<Outcome<Written>> LogWriter::append_atomic(std::span<const std::string_view> records) const {
  if (records.empty() || records.size() > kAtomicEntriesMax)
    return or_stop(
        session::refusal(Errc::kInvalidRequest, "an atomic append has 1 to 2^20 records"));
  std::size_t size_bytes = 0;
  for (const std::string_view record : records) size_bytes += sizeof(RecordSize) + record.size();
  if (auto problem = size_problem(size_bytes)) return or_stop(std::unexpected(*problem));
  std::string data;
  data.reserve(size_bytes);
  for (const std::string_view record : records) {
    const auto size = static_cast<RecordSize>(record.size());
    data.append(reinterpret_cast<const char*>(&size), sizeof size).append(record);
  }
  return or_stop(state_->submit({.copy = &data}, static_cast<std::uint32_t>(records.size())));
}

std::optional<Future<Outcome<Written>>> LogWriter::try_append(std::span<const std::byte> data,
                                                              std::uint32_t records) const {
  if (auto problem = size_problem(data.size())) return or_stop(std::unexpected(*problem));
  auto taken = state_->submit({.data = data}, records);
  if (!taken && taken.error().code == Errc::kOverloaded) return std::nullopt;
  return or_stop(std::move(taken));
}

Future<Outcome<void>> LogWriter::check_owner() const {
  return state_->runner.call<void>(
      [claim = state_->claim](Core&) { return claim->writer->check_owner(); });
}

Future<Outcome<LogWriter>> LogWriter::reopen() const {
  return State::open(state_->session, state_->runner,
                     [claim = state_->claim](Core& core) { return core.tenures().reopen(claim); });
}

Future<Outcome<void>> LogWriter::release() const {
  return state_->runner.call<void>(
      [claim = state_->claim](Core& core) { return core.tenures().release(claim); });
}

Future<Outcome<Index>> LogWriter::trim(const Checkpoint& saved) const {
  return state_->runner.call<Index>(
      [claim = state_->claim, saved](Core& core) -> io::Task<Outcome<Index>> {
        const Outcome<Index> first = co_await first_needed(core, claim->group, saved);
        if (!first) co_return std::unexpected(first.error());
        co_return co_await admin::trim(core.cluster(), claim->group, *first, claim->opening);
      });
}

Future<Outcome<GroupOptions>> LogWriter::set_options(const GroupOptionsChange& change) const {
  return state_->runner.call<GroupOptions>([claim = state_->claim, change](Core& core) {
    return admin::set_options(core.cluster(), claim->group, change, claim->opening);
  });
}

Future<Outcome<void>> LogWriter::delete_group() const {
  return state_->runner.call<void>([claim = state_->claim](Core& core) {
    return admin::delete_group(core.cluster(), claim->group, claim->opening);
  });
}

Outcome<std::vector<std::string_view>> records_of(const Entry& entry) {
  std::string_view rest = entry.text();
  if (entry.records == 0) return std::vector{rest};
  std::vector<std::string_view> records;
  for (RecordSize size = 0; rest.size() >= sizeof size; rest.remove_prefix(sizeof size + size)) {
    std::memcpy(&size, rest.data(), sizeof size);
    if (size > rest.size() - sizeof size) break;
    records.push_back(rest.substr(sizeof size, size));
  }
  if (rest.empty() && records.size() == entry.records && entry.codec == Codec::kNone)
    return records;
  return session::refusal(Errc::kBadContent,
                          "the atomic batch at " + std::to_string(entry.index.value()) +
                              " has another encoding than that of append_atomic()");
}

}  // namespace sluice::client

namespace sluice::session {

Future<client::Outcome<client::LogWriter>> Binding::acquire(const client::Session& session,
                                                            GroupId group,
                                                            client::AcquireOptions options,
                                                            const std::stop_token& stop) {
  return client::LogWriter::State::open(
      session.state_, *session.state_->runner,
      [group, options = std::move(options), stop](Core& core) -> io::Task<Tenures::Claimed> {
        if (core.is_offsets_group(group)) co_return std::unexpected(offsets_are_private(group));
        co_return co_await core.tenures().acquire(group, options, stop);
      });
}

bool Binding::append(const client::LogWriter& writer, std::uint64_t tag,
                     std::span<const std::byte> data, std::uint32_t records) {
  const auto& state = *writer.state_;
  const client::EntryOptions options{.records = records};
  return !size_problem(data.size()) &&
         state.runner.append_tagged(
             {.writer = &state.claim->writer, .data = data, .options = &options}, tag);
}

}  // namespace sluice::session
