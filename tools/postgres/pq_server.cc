#include "tools/postgres/pq_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <string_view>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/postgres/standby_names.h"

namespace sluice::postgres {
namespace {

using tools::Failure;

/// PostgreSQL's error codes (manual, Appendix A).
constexpr std::string_view kNotInState = "55000";     // the slot was invalidated
constexpr std::string_view kMissing = "42704";        // there is no such slot
constexpr std::string_view kExistsAlready = "42710";  // the slot

/// A server that has nothing to send is asked for an answer this often. It hears at the same time
/// how far the log is: a commit may wait for that if another receiver was its standby until now.
constexpr std::uint64_t kAskNs = 1'000'000'000;
/// It is given up after:
constexpr std::uint64_t kSilenceNsMax = 20'000'000'000;
/// The server gives this receiver up after so long. With its own setting, a minute, commits would
/// wait as long for a receiver that stands still, before another one can replace it.
constexpr const char* kSessionSettings = "-c wal_sender_timeout=10s";

/// The only size of the WAL's pages that wal_record.h knows.
constexpr const char* kWalPageBytes = "8192";

/// Of WAL that an observer received, before the server may remove it.
constexpr std::uint64_t kSlotStepBytes = 16u << 20;

/// Microseconds between 1970 and 2000, where PostgreSQL's clock begins.
constexpr std::int64_t kEpochUs = 946'684'800'000'000;

/// For the answer to READ_REPLICATION_SLOT. A logical slot belongs to somebody else.
bool is_physical(const PqResult& slot) {
  return PQresultStatus(slot.get()) == PGRES_TUPLES_OK && value(*slot, 0, 0) == "physical";
}

/// The server gave up the WAL that the slot should have kept (max_slot_wal_keep_size).
bool is_lost(const PqResult& slot) {
  return is_physical(slot) && PQgetisnull(slot.get(), 0, 1) != 0;
}

/// The code can be wrong: if the server removed WAL that it was sending, it takes the code from the
/// errno of an older call (CheckXLogRemoved). The next attempt gets the right one.
[[noreturn]] void raise_in_stream(PGconn& connection, const PGresult* result) {
  try {
    raise(connection, result);
  } catch (const Failure& error) {
    throw ServerAway(error.what());
  }
}

void put_number(char*& at, std::uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8) *at++ = static_cast<char>(number >> shift & 0xFF);
}

std::uint64_t number_at(const char* at) {
  std::uint64_t number = 0;
  for (int i = 0; i < 8; ++i) number = number << 8 | static_cast<unsigned char>(at[i]);
  return number;
}

template <class T>
T parse(const std::string& text) {
  T number{};
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

}  // namespace

PqServer::PqServer(io::Io& io, std::string dbname, std::string slot)
    : io_(io), dbname_(std::move(dbname)), slot_(std::move(slot)) {}

PqServer::~PqServer() { disconnect(); }

void PqServer::disconnect() {
  io_.cancel(readable_);
  while (readable_.pending()) io_.run_once();
  PQfreemem(std::exchange(buffer_, nullptr));
  connection_.reset();
  settings_.reset();
}

ServerState PqServer::connect(Role role) {
  disconnect();
  role_ = role;
  connection_ = connect_to(dbname_, {.replication = true,
                                     .name = role == Role::kObserver ? kObserverName : "",
                                     .settings = kSessionSettings});
  // It has the timeline of its old server until it is promoted, or its restore ends.
  if (ask(*connection_, "SHOW in_hot_standby") == "on")
    throw ServerAway("it is in recovery, or a standby");
  const std::string page_bytes = ask(*connection_, "SHOW wal_block_size");
  if (page_bytes != kWalPageBytes)
    throw Failure(
        fmt::format("the server was built with WAL pages of {} bytes, and only {} are supported",
                    page_bytes, kWalPageBytes));
  const PqResult system = query(*connection_, "IDENTIFY_SYSTEM");
  const std::optional<Lsn> flushed = parse_lsn(value(*system, 0, 2));
  if (!flushed) throw Failure("the server's answer to IDENTIFY_SYSTEM makes no sense");
  ServerState state;
  state.system = parse<std::uint64_t>(value(*system, 0, 0));
  state.timeline = Timeline(parse<std::uint32_t>(value(*system, 0, 1)));
  state.flushed = *flushed;
  state.segment_bytes = segment_bytes_of(*connection_);
  state.advice = advice_on(*connection_);
  make_slot();
  return state;
}

std::vector<std::string> PqServer::advice_on(PGconn& connection) {
  std::vector<std::string> advice;
  if (ask(connection, "SHOW synchronous_standby_names").empty())
    advice.emplace_back(
        "commits do not wait for Sluice yet: set synchronous_standby_names = 'sluice' when this "
        "receiver has caught up");
  if (ask(connection, "SHOW max_slot_wal_keep_size") == "-1")
    advice.emplace_back(
        "max_slot_wal_keep_size is not set: while no receiver runs the server keeps its log until "
        "its disk is full");
  return advice;
}

/// A slot keeps the WAL that we have not received yet. If the server gave it up, the slot can still
/// be used, but it keeps nothing (PostgreSQL 17; 15 takes it up again).
void PqServer::make_slot() {
  // A command that fails would be in the server's log at each try.
  const PqResult slot = read_slot();
  if (is_lost(slot) || (slot_state_ == SlotState::kRefused && is_physical(slot))) {
    const PqResult dropped(
        PQexec(connection_.get(), fmt::format("DROP_REPLICATION_SLOT \"{}\"", slot_).c_str()));
    // Another receiver can be faster.
    if (PQresultStatus(dropped.get()) != PGRES_COMMAND_OK && code_of(dropped.get()) != kMissing)
      raise(*connection_, dropped.get());
    slot_state_ = SlotState::kRemade;
  } else if (PQresultStatus(slot.get()) == PGRES_TUPLES_OK && PQgetisnull(slot.get(), 0, 0) == 0) {
    return;
  }
  const std::string command =
      fmt::format("CREATE_REPLICATION_SLOT \"{}\" PHYSICAL RESERVE_WAL", slot_);
  const PqResult made(PQexec(connection_.get(), command.c_str()));
  if (PQresultStatus(made.get()) == PGRES_TUPLES_OK || code_of(made.get()) == kExistsAlready)
    return;
  raise(*connection_, made.get());
}

PqResult PqServer::read_slot() {
  return PqResult(
      PQexec(connection_.get(), fmt::format("READ_REPLICATION_SLOT \"{}\"", slot_).c_str()));
}

std::string PqServer::history_text(Timeline timeline) {
  if (timeline == Timeline(1)) return {};
  const PqResult file = query(*connection_, fmt::format("TIMELINE_HISTORY {}", timeline.value()));
  return value(*file, 0, 1);
}

void PqServer::start(const WalPosition& from) {
  const std::string command = fmt::format("START_REPLICATION SLOT \"{}\" PHYSICAL {} TIMELINE {}",
                                          slot_, to_string(from.lsn), from.timeline.value());
  PqResult result(PQexec(connection_.get(), command.c_str()));
  heard_ns_ = asked_ns_ = io_.now_ns();
  confirmed_ = {};
  slot_at_ = from.lsn;
  readable_now_ = true;
  is_encrypted_ = PQsslInUse(connection_.get()) != 0 || PQgssEncInUse(connection_.get()) != 0;
  if (PQresultStatus(result.get()) == PGRES_COPY_BOTH) {
    slot_state_ = SlotState::kUsable;
    return;
  }
  // In both cases connect() makes a new slot at the next attempt.
  const std::string_view code = code_of(result.get());
  if (code == kMissing || (code == kNotInState && is_refused(read_slot())))
    throw ServerAway(one_line(PQresultErrorMessage(result.get())));
  raise(*connection_, result.get());
}

/// PostgreSQL 18 refuses a slot that it gave up, also one that nobody used for a long time
/// (idle_replication_slot_timeout). READ_REPLICATION_SLOT does not show the latter.
bool PqServer::is_refused(const PqResult& slot) {
  // If it refuses a new one, there is another reason.
  const bool refused = is_lost(slot) || (is_physical(slot) && slot_state_ != SlotState::kRemade);
  if (refused) slot_state_ = SlotState::kRefused;
  return refused;
}

std::optional<ServerMessage> PqServer::next() {
  PQfreemem(std::exchange(buffer_, nullptr));
  int size = PQgetCopyData(connection_.get(), &buffer_, /*async=*/1);
  // A look at the socket costs as much if there is nothing. TLS and GSS keep bytes that no socket
  // reports.
  if (size == 0 && (std::exchange(readable_now_, false) || is_encrypted_)) {
    if (PQconsumeInput(connection_.get()) == 0) throw ServerAway(message_of(*connection_));
    size = PQgetCopyData(connection_.get(), &buffer_, /*async=*/1);
  }
  if (size == 0) {
    watch();
    check_silence();
    return {};
  }
  heard_ns_ = io_.now_ns();
  if (size < 0) return end_stream();
  constexpr int kWalHeaderBytes = 25;     // 'w', begin, end of the server's WAL, its clock
  constexpr int kAliveMessageBytes = 18;  // 'k', end of the server's WAL, its clock, answer wanted
  if (buffer_[0] == 'w' && size >= kWalHeaderBytes) {
    return ServerMessage{
        .kind = ServerMessage::Kind::kWal,
        .at = {{}, Lsn(number_at(buffer_ + 1))},
        .data = std::as_bytes(std::span(buffer_ + kWalHeaderBytes,
                                        static_cast<std::size_t>(size - kWalHeaderBytes)))};
  }
  if (buffer_[0] == 'k' && size >= kAliveMessageBytes) {
    return ServerMessage{
        .kind = ServerMessage::Kind::kAlive, .at = {{}, Lsn(number_at(buffer_ + 1))}, .data = {}};
  }
  throw Failure("the server sent a message that this version does not know");
}

/// The server has nothing more on this timeline, or ends the stream for another reason.
ServerMessage PqServer::end_stream() {
  PqResult result(PQgetResult(connection_.get()));
  if (PQresultStatus(result.get()) == PGRES_COPY_IN ||
      PQresultStatus(result.get()) == PGRES_COPY_BOTH) {
    if (PQputCopyEnd(connection_.get(), nullptr) <= 0 || PQflush(connection_.get()) != 0)
      throw ServerAway(message_of(*connection_));
    result.reset(PQgetResult(connection_.get()));
  }
  if (PQresultStatus(result.get()) == PGRES_COMMAND_OK) throw ServerAway("the server stops");
  if (PQresultStatus(result.get()) != PGRES_TUPLES_OK) raise_in_stream(*connection_, result.get());
  const Timeline timeline(parse<std::uint32_t>(value(*result, 0, 0)));
  const std::optional<Lsn> begin = parse_lsn(value(*result, 0, 1));
  if (!begin) throw Failure("the server's end of a timeline makes no sense");
  while (result) result.reset(PQgetResult(connection_.get()));
  return {.kind = ServerMessage::Kind::kEndOfTimeline, .at = {timeline, *begin}, .data = {}};
}

/// A machine that is gone, or whose address moved, closes no connection.
void PqServer::check_silence() {
  const std::uint64_t now_ns = io_.now_ns();
  if (now_ns - heard_ns_ > kSilenceNsMax) throw ServerAway("it does not answer");
  if (now_ns - std::max(heard_ns_, asked_ns_) < kAskNs) return;
  asked_ns_ = now_ns;
  tell(/*wants_answer=*/true);
}

void PqServer::keep_connection() {
  heard_ns_ = io_.now_ns();  // it may have sent something: nobody looks
  if (heard_ns_ - asked_ns_ < kAskNs) return;
  asked_ns_ = heard_ns_;
  tell(/*wants_answer=*/false);
}

void PqServer::watch() {
  if (readable_.pending()) return;
  io_.recv(readable_, io::Handle(PQsocket(connection_.get())), {});
}

void PqServer::confirm(Lsn end) {
  confirmed_ = end;
  tell(/*wants_answer=*/false);
}

void PqServer::tell(bool wants_answer) {
  if (role_ == Role::kStandby) {
    put_status(confirmed_, wants_answer);
  } else {
    // A standby that has flushed nothing is never synchronous, whatever synchronous_standby_names
    // is now: '*' names an observer, too.
    if (confirmed_ >= slot_at_ + kSlotStepBytes) free_wal();
    put_status(Lsn(), wants_answer);
  }
  if (PQflush(connection_.get()) != 0) throw ServerAway(message_of(*connection_));
}

/// The server keeps the WAL that an observer did not flush. So it flushes now and then, for a
/// moment in which the server does not look at its settings.
void PqServer::free_wal() {
  slot_at_ = confirmed_;
  if (!settings_) settings_ = connect_to(dbname_, {.replication = true, .name = kObserverName});
  const std::string names = ask(*settings_, "SHOW synchronous_standby_names");
  if (!StandbyNames::parse(names).matches(kObserverName))
    put_status(confirmed_, /*wants_answer=*/false);
}

void PqServer::put_status(Lsn flushed, bool wants_answer) {
  std::array<char, 34> message{};
  char* at = message.data();
  *at++ = 'r';
  // Written, flushed, applied. Nothing is applied here; a commit that waits for that
  // (synchronous_commit = remote_apply) would never return.
  for (const Lsn lsn : {confirmed_, flushed, flushed}) put_number(at, lsn.value());
  const auto now = std::chrono::duration_cast<std::chrono::microseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  put_number(at, static_cast<std::uint64_t>(now.count() - kEpochUs));
  *at = wants_answer ? 1 : 0;
  if (PQputCopyData(connection_.get(), message.data(), message.size()) <= 0)
    throw ServerAway(message_of(*connection_));
}

}  // namespace sluice::postgres
