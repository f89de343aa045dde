// A PostgreSQL server through libpq.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "tools/postgres/connection.h"
#include "tools/postgres/server.h"

namespace sluice::postgres {

/// The application_name of a receiver whose log cannot be restored yet.
inline constexpr const char* kObserverName = "sluice_without_backup";

class PqServer final : public Server {
 public:
  /// `io` outlives it: its run_once() ends when the server sends something.
  PqServer(io::Io& io, std::string dbname, std::string slot);
  ~PqServer() override;

  ServerState connect(Role role) override;
  std::string history_text(Timeline timeline) override;
  void start(const WalPosition& from) override;
  std::optional<ServerMessage> next() override;
  void keep_connection() override;
  void confirm(Lsn end) override;

 private:
  enum class SlotState : std::uint8_t { kUsable, kRefused, kRemade };
  void disconnect();
  void make_slot();
  [[nodiscard]] static std::vector<std::string> advice_on(PGconn& connection);
  [[nodiscard]] ServerMessage end_stream();
  [[nodiscard]] PqResult read_slot();
  [[nodiscard]] bool is_refused(const PqResult& slot);
  void check_silence();
  /// Sends how far the log is.
  void tell(bool wants_answer);
  void free_wal();
  void put_status(Lsn flushed, bool wants_answer);
  void watch();
  void on_readable(std::int32_t) { readable_now_ = true; }

  io::Io& io_;
  const std::string dbname_;
  const std::string slot_;
  PqConnection connection_;
  PqConnection settings_;  // an observer's second one
  Role role_ = Role::kStandby;
  char* buffer_ = nullptr;  // of the message that next() returned last; libpq's
  SlotState slot_state_ = SlotState::kUsable;
  Lsn confirmed_;
  Lsn slot_at_;                // of an observer: the server may remove what is before it
  bool readable_now_ = false;  // the socket, since it was read last
  bool is_encrypted_ = false;
  std::uint64_t heard_ns_ = 0;  // when the server sent something last
  std::uint64_t asked_ns_ = 0;  // when it was asked for an answer
  io::Completion readable_{io::Completion::bind<&PqServer::on_readable>(this)};
};

}  // namespace sluice::postgres
