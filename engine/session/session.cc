#include "engine/session/session.h"

#include <algorithm>
#include <utility>

#include "engine/session/runner.h"

namespace sluice::client {

using session::copy_of;
using session::Core;
using session::Done;
using session::kEntryBytesMax;
using session::offsets_are_private;

namespace {

/// What each entry of append_many() counts for, beside its data.
constexpr std::uint64_t kBulkEntryBytes = 96;

}  // namespace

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
  if (group == state_->offsets_group) return runner.refuse<Index>(offsets_are_private(group));
  if (data.size() > kEntryBytesMax) {
    return runner.refuse<Index>({Errc::kTooLarge, "no cluster takes an entry above 16 MiB"});
  }
  if (options.records == 0 && options.codec != Codec::kNone) {
    return runner.refuse<Index>({Errc::kInvalidRequest, "only an atomic batch has a codec"});
  }
  return runner.append<Index>(
      data.size(), [group, options, copy = copy_of(data)](Core& core, Done<Index> done) mutable {
        if (core.is_offsets_group(group)) return done(std::unexpected(offsets_are_private(group)));
        core.writer(group).append(std::move(copy), std::move(done), options);
      });
}

Future<Outcome<std::vector<Index>>> Session::append_many(GroupId group,
                                                         std::span<const std::byte> data,
                                                         std::span<const std::size_t> sizes) const {
  using Indexes = std::vector<Index>;
  session::Runner& runner = *state_->runner;
  if (group == state_->offsets_group) return runner.refuse<Indexes>(offsets_are_private(group));
  std::uint64_t sum = 0;
  for (const std::size_t size : sizes) sum += std::min(size, data.size() + 1);
  if (sum != data.size()) {
    return runner.refuse<Indexes>(
        {Errc::kInvalidRequest, "the sizes of the entries do not add up to that of the data"});
  }
  auto begin = [group, copy = copy_of(data), each = std::vector(sizes.begin(), sizes.end())](
                   Core& core, Done<Indexes> done) mutable {
    if (core.is_offsets_group(group)) return done(std::unexpected(offsets_are_private(group)));
    if (each.empty()) return done(Indexes{});
    core.writer(group).append_many(std::move(copy), std::move(each), std::move(done));
  };
  return runner.append<Indexes>(data.size() + sizes.size() * kBulkEntryBytes, std::move(begin));
}

Future<Outcome<void>> Session::flush() const {
  return state_->runner->call_if_full_too<void>(
      [](Core& core, Done<void> done) { core.flush(std::move(done)); });
}

Future<Outcome<void>> Session::room() const { return state_->runner->room(); }

Future<Outcome<LastEntry>> Session::last(GroupId group) const {
  return state_->runner->call<LastEntry>(
      0, [=](Core& core, Done<LastEntry> done) { core.last(group, std::move(done)); });
}

Future<Outcome<Batch>> Session::read(GroupId group, Index from, std::uint32_t count_max) const {
  if (count_max == 0) {
    return state_->runner->refuse<Batch>({Errc::kInvalidRequest, "count_max begins at 1"});
  }
  return state_->runner->call<Batch>(
      0, [=](Core& core, Done<Batch> done) { core.read(group, from, count_max, std::move(done)); });
}

Future<Outcome<Batch>> Session::replay(GroupId group, const Checkpoint& after,
                                       std::uint32_t wait_ms) const {
  return state_->runner->call<Batch>(0, [=](Core& core, Done<Batch> done) {
    core.replay({group, after, wait_ms}, std::move(done));
  });
}

Future<Outcome<Batch>> Session::replay(std::string name, const Checkpoint& after,
                                       std::uint32_t wait_ms) const {
  return state_->runner->call<Batch>(0, [=, of = std::move(name)](Core& core, Done<Batch> done) {
    core.names().find(of, [=, &core, reply = std::move(done)](Outcome<GroupId> found) mutable {
      if (!found) return reply(std::unexpected(std::move(found.error())));
      core.replay({*found, after, wait_ms}, std::move(reply));
    });
  });
}

Future<Outcome<Index>> Session::end(GroupId group) const {
  return state_->runner->call<Index>(
      0, [=](Core& core, Done<Index> done) { core.end(group, std::move(done)); });
}

Future<Outcome<Index>> Session::trim(GroupId group, Index first) const {
  session::Runner& runner = *state_->runner;
  if (group == state_->offsets_group) return runner.refuse<Index>(offsets_are_private(group));
  return runner.call<Index>(0, [=](Core& core, Done<Index> done) {
    if (core.is_offsets_group(group)) return done(std::unexpected(offsets_are_private(group)));
    core.trim(group, first, std::move(done));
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
  return state_->runner->call<Offsets>(0, [of = std::move(name)](Core& core, Done<Offsets> done) {
    core.offsets(of, std::move(done));
  });
}

Future<Outcome<std::vector<std::string>>> Session::names() const {
  using Names = std::vector<std::string>;
  return state_->runner->call<Names>(
      0, [](Core& core, Done<Names> done) { core.consumer_names(std::move(done)); });
}

Future<Outcome<void>> Session::forget(std::string name) const {
  if (auto problem = state_->name_problem(name)) return state_->runner->refuse<void>(*problem);
  return state_->runner->call<void>(
      0, [of = std::move(name)](Core& core, Done<void> done) { core.forget(of, std::move(done)); });
}

int Session::descriptor() const {
  const auto queue = state_->runner->polled();
  return queue ? queue->descriptor() : -1;
}

std::size_t Session::poll() const {
  const auto queue = state_->runner->polled();
  return queue ? queue->poll() : 0;
}

void Session::close() const {
  const auto runner = state_->runner;  // a callback may destroy this handle meanwhile
  runner->close();
}

}  // namespace sluice::client
