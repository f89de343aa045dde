#include "engine/session/log_writer.h"

#include <cstring>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/session/fenced_writer.h"
#include "engine/session/runner.h"
#include "wire/batch.h"

namespace sluice::client {

using session::Call;
using session::Core;
using session::Done;
using session::FencedWriter;

struct LogWriter::State {
  std::shared_ptr<const void> session;
  session::Runner& runner;
  std::shared_ptr<FencedWriter> writer;  // only the session's thread uses it
  GroupId group;
  Index end;
  /// Only the session's thread uses it.
  std::shared_ptr<std::weak_ptr<session::Failures::Failure>> failure =
      std::make_shared<std::weak_ptr<session::Failures::Failure>>();

  /// For Runner::try_append().
  [[nodiscard]] auto note_failure() const {
    return [last = failure](session::Failures& failures, const Call& call, const Error& error) {
      return failures.add(*last, call, error);
    };
  }
};

namespace {

/// It stands before each record of an atomic append.
using RecordSize = std::uint32_t;

std::optional<Error> size_problem(std::size_t size_bytes) {
  if (size_bytes <= session::kEntryBytesMax) return std::nullopt;
  return Error{Errc::kTooLarge, "no cluster takes an append above 16 MiB"};
}

}  // namespace

LogWriter::LogWriter(std::shared_ptr<const State> state) : state_(std::move(state)) {}

Future<Outcome<LogWriter>> Session::writer(GroupId group) const { return open_writer(group, {}); }

Future<Outcome<LogWriter>> Session::writer(std::string name) const {
  return open_writer(std::nullopt, std::move(name));
}

Future<Outcome<LogWriter>> Session::open_writer(std::optional<GroupId> number,
                                                std::string name) const {
  // A future that nobody takes must not keep the session alive.
  return state_->runner->call<LogWriter>(
      [owner = std::weak_ptr(state_), number, name](Core& core) -> io::Task<Outcome<LogWriter>> {
        Outcome<GroupId> group = number.value_or(GroupId());
        if (!number) group = co_await admin::find_group(core.cluster(), name);
        if (!group) co_return std::unexpected(group.error());
        if (core.is_offsets_group(*group))
          co_return std::unexpected(session::offsets_are_private(*group));
        const auto writer = std::make_shared<FencedWriter>(core.cluster(), *group);
        const Outcome<Index> end = co_await writer->open();
        if (!end) co_return std::unexpected(end.error());
        const auto alive = owner.lock();
        if (!alive) co_return session::refusal(Errc::kShuttingDown, "the session is closed");
        const LogWriter::State state{alive, *alive->runner, writer, *group, *end};
        co_return LogWriter(std::make_shared<LogWriter::State>(state));
      });
}

GroupId LogWriter::group() const { return state_->group; }

Index LogWriter::end() const { return state_->end; }

Outcome<Future<Outcome<Written>>> LogWriter::submit(std::string data, std::uint32_t records) const {
  const std::size_t size_bytes = data.size();
  return state_->runner.try_append<Written>(
      size_bytes + session::Runner::kCallBytes,
      [writer = state_->writer, copy = std::move(data), records](Core& core, const Call&,
                                                                 Done<Written> done) {
        core.watch(writer).append(std::as_bytes(std::span(copy)), records, std::move(done));
      },
      state_->note_failure());
}

/// The failure takes the record's place in the order of the calls, so no later one passes it.
Future<Outcome<Written>> LogWriter::or_stop(Outcome<Future<Outcome<Written>>> taken) const {
  if (taken) return std::move(*taken);
  auto stopped = state_->runner.try_append<Written>(
      /*cost_bytes=*/0,
      [writer = state_->writer, why = std::move(taken.error())](
          Core&, const Call&, Done<Written> done) { done(std::unexpected(writer->stop(why))); },
      state_->note_failure());
  return stopped ? std::move(*stopped) : state_->runner.refuse<Written>(std::move(stopped.error()));
}

Future<Outcome<Written>> LogWriter::append(std::span<const std::byte> record) const {
  if (auto problem = size_problem(record.size())) return or_stop(std::unexpected(*problem));
  return or_stop(submit(session::copy_of(record), /*records=*/0));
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
  return or_stop(submit(std::move(data), static_cast<std::uint32_t>(records.size())));
}

std::optional<Future<Outcome<Written>>> LogWriter::try_append(std::span<const std::byte> data,
                                                              std::uint32_t records) const {
  if (auto problem = size_problem(data.size())) return or_stop(std::unexpected(*problem));
  auto taken = submit(session::copy_of(data), records);
  if (!taken && taken.error().code == Errc::kOverloaded) return std::nullopt;
  return or_stop(std::move(taken));
}

Future<Outcome<void>> LogWriter::check_owner() const {
  return state_->runner.call<void>(
      [writer = state_->writer](Core&) { return writer->check_owner(); });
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
