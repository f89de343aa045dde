#include "engine/session/session.h"

#include <algorithm>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/session/binding.h"
#include "engine/session/replay.h"
#include "engine/session/runner.h"
#include "wire/writers.h"

namespace sluice::client {

using io::Task;
using session::Core;
using session::offsets_are_private;

namespace {

std::optional<Error> append_problem(GroupId group, std::optional<GroupId> offsets_group,
                                    std::size_t size_bytes, const EntryOptions& options) {
  if (group == offsets_group) return offsets_are_private(group);
  if (auto problem = session::size_problem(size_bytes)) return problem;
  if (options.records == 0 && options.codec != Codec::kNone)
    return Error{Errc::kInvalidRequest, "only an atomic batch has a codec"};
  return std::nullopt;
}

/// Reads until an answer has data, or the log ends.
Task<Outcome<Batch>> read_batch(admin::Cluster& cluster, CursorOptions options) {
  std::optional<Cursor> cursor(options);
  const admin::Cluster::Send ask = [&](std::uint64_t tag) { cursor->ask(cluster.client(), tag); };
  for (;;) {
    admin::Read read = co_await cluster.read_by(ask);
    const auto entries = cursor->take(read);
    if (cursor->state() != Cursor::State::kFailed) {
      Batch batch = session::take_entries(read, entries, {options.group, cursor->next()});
      if (!batch.entries.empty() || cursor->state() == Cursor::State::kEnd) co_return batch;
    } else if (options.from == Index(0) && cursor->code() == Errc::kTrimmed) {
      cursor.emplace(options);  // a trim has overtaken it after only entries of the cluster
    } else {
      co_return session::failure_of(*cursor, options.group, cluster);
    }
  }
}

}  // namespace

Session::State::~State() { runner->close(); }

Session::Session(std::shared_ptr<State> state) : state_(std::move(state)) {}

Outcome<Session> Session::open(SessionOptions options) {
  if (options.timeout_ms == 0 || options.client.inflight_bytes_max == 0) {
    return session::refusal(Errc::kInvalidRequest, "timeout_ms and inflight_bytes_max begin at 1");
  }
  if (options.polled && options.executor) {
    return session::refusal(Errc::kInvalidRequest, "choose polled or an executor, not both");
  }
  if (options.linger_us > 1'000'000) {
    return session::refusal(Errc::kInvalidRequest, "linger_us is at most 1,000,000");
  }
  auto runner = session::Runner::start(options);
  if (!runner) return std::unexpected(std::move(runner.error()));
  auto state = std::make_shared<State>();
  state->runner = std::move(*runner);
  state->offsets_group = options.offsets_group;
  return Session(std::move(state));
}

Future<Outcome<Index>> Session::append(GroupId group, std::span<const std::byte> data) const {
  return append(group, data, {});
}

Future<Outcome<Index>> Session::append(GroupId group, std::span<const std::byte> data,
                                       const EntryOptions& options) const {
  session::Runner& runner = *state_->runner;
  if (auto problem = append_problem(group, state_->offsets_group, data.size(), options))
    return runner.refuse_append<Index>(group, *std::move(problem));
  return runner.append<Index>({.group = group, .data = data, .options = &options});
}

Future<Outcome<std::vector<Index>>> Session::append_many(GroupId group,
                                                         std::span<const std::byte> data,
                                                         std::span<const std::size_t> sizes) const {
  using Indexes = std::vector<Index>;
  session::Runner& runner = *state_->runner;
  if (group == state_->offsets_group)
    return runner.refuse_append<Indexes>(group, offsets_are_private(group));
  std::uint64_t sum = 0;
  for (const std::size_t size : sizes) sum += std::min(size, data.size() + 1);
  if (sum != data.size()) {
    return runner.refuse_append<Indexes>(
        group,
        {Errc::kInvalidRequest, "the sizes of the entries do not add up to that of the data"});
  }
  return runner.append<Indexes>({.group = group, .data = data, .sizes = sizes});
}

Future<Outcome<void>> Session::flush() const { return state_->runner->flush(); }

Future<Outcome<void>> Session::room() const { return state_->runner->room(); }

Future<Outcome<std::size_t>> Session::entry_bytes_max() const {
  return state_->runner->call<std::size_t>(
      [](Core& core) { return core.cluster().entry_bytes_max(); });
}

Future<Outcome<LastEntry>> Session::last(GroupId group) const {
  return state_->runner->call<LastEntry>([=](Core& core) -> Task<Outcome<LastEntry>> {
    const LogEndOutcome end = co_await core.cluster().log_end(group);
    if (end.code != Errc::kOk) co_return core.cluster().failure(group, end.code);
    co_return LastEntry{end.data_index, end.data_term};
  });
}

Future<Outcome<Batch>> Session::read(GroupId group, Index from, std::uint32_t count_max) const {
  if (count_max == 0) {
    return state_->runner->refuse<Batch>({Errc::kInvalidRequest, "count_max begins at 1"});
  }
  return state_->runner->call<Batch>([=](Core& core) {
    return read_batch(core.cluster(), {.group = group,
                                       .from = from,
                                       .count_max = count_max,
                                       .timeout_ms = core.cluster().timeout_ms(),
                                       .level = ReadLevel::kLinearizable,
                                       .fail_if_trimmed = true});
  });
}

Future<Outcome<Batch>> Session::replay(GroupId group, const Checkpoint& after,
                                       std::uint32_t wait_ms) const {
  return state_->runner->call<Batch>([=](Core& core) {
    return session::replay(core.cluster(), core.replay_ends(), group, after, wait_ms,
                           core.is_closing(), &core.commit_waits());
  });
}

Future<Outcome<Batch>> Session::replay(std::string name, const Checkpoint& after,
                                       std::uint32_t wait_ms) const {
  return state_->runner->call<Batch>([=](Core& core) -> Task<Outcome<Batch>> {
    const Outcome<GroupId> group = co_await admin::find_group(core.cluster(), name);
    if (!group) co_return std::unexpected(group.error());
    co_return co_await session::replay(core.cluster(), core.replay_ends(), *group, after, wait_ms,
                                       core.is_closing(), &core.commit_waits());
  });
}

Future<Outcome<Index>> Session::end(GroupId group) const {
  return state_->runner->call<Index>([=](Core& core) -> Task<Outcome<Index>> {
    const LogEndOutcome end = co_await core.cluster().log_end(group);
    if (end.code != Errc::kOk) co_return core.cluster().failure(group, end.code);
    co_return end.commit_index.next();
  });
}

Future<Outcome<Index>> Session::trim(GroupId group, Index first) const {
  session::Runner& runner = *state_->runner;
  if (group == state_->offsets_group) return runner.refuse<Index>(offsets_are_private(group));
  return runner.call<Index>([=](Core& core) -> Task<Outcome<Index>> {
    if (core.is_offsets_group(group)) co_return std::unexpected(offsets_are_private(group));
    co_return co_await admin::trim(core.cluster(), group, first, kNoWriter);
  });
}

std::optional<Error> Session::State::name_problem(const std::string& name) {
  if (name.empty() || name.size() > session::kNameBytesMax) {
    return Error{Errc::kInvalidRequest, "the name of a consumer has 1 to 255 bytes"};
  }
  return std::nullopt;
}

Future<Outcome<std::vector<Offset>>> Session::offsets(std::string name) const {
  using Offsets = std::vector<Offset>;
  if (auto problem = state_->name_problem(name)) return state_->runner->refuse<Offsets>(*problem);
  return state_->runner->call<Offsets>([=](Core& core) { return core.offsets(name); });
}

Future<Outcome<std::vector<std::string>>> Session::names() const {
  return state_->runner->call<std::vector<std::string>>(
      [](Core& core) { return core.consumer_names(); });
}

Future<Outcome<void>> Session::forget(std::string name) const {
  if (auto problem = state_->name_problem(name)) return state_->runner->refuse<void>(*problem);
  return state_->runner->call<void>([=](Core& core) { return core.forget(name); });
}

int Session::descriptor() const {
  const auto queue = state_->runner->polled();
  return queue ? queue->descriptor() : -1;
}

std::size_t Session::poll() const {
  const auto queue = state_->runner->polled();
  return queue ? queue->poll() : 0;
}

Outcome<void> Session::close() const {
  const auto runner = state_->runner;  // a callback may destroy this handle meanwhile
  runner->close();
  auto unseen = runner->report_failure();
  if (unseen) return std::unexpected(*std::move(unseen));
  return {};
}

}  // namespace sluice::client

namespace sluice::session {

bool Binding::append(const client::Session& session, std::uint64_t tag, GroupId group,
                     std::span<const std::byte> data, const client::EntryOptions& options) {
  const auto& state = *session.state_;
  return !client::append_problem(group, state.offsets_group, data.size(), options) &&
         state.runner->append_tagged({.group = group, .data = data, .options = &options}, tag);
}

void Binding::merge_callers(const client::Session& session) {
  session.state_->runner->merge_callers();
}

void Binding::close(const client::Session& session) { session.state_->runner->close(); }

}  // namespace sluice::session
