// The other side of an accepted connection: who it is, what it may do, and what it has used.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "engine/access/guesses.h"
#include "engine/access/needs.h"
#include "engine/access/node_access.h"
#include "engine/tls/scram.h"

namespace sluice::access {

class Guest {
 public:
  /// `audit` outlives it.
  Guest(AuditLog& audit, std::string address) : audit_(audit), address_(std::move(address)) {}
  /// Acts without an answer are noted as unknown.
  ~Guest();
  Guest(const Guest&) = delete;
  Guest& operator=(const Guest&) = delete;

  [[nodiscard]] std::string_view host() const {
    return std::string_view(address_).substr(0, address_.rfind(':'));
  }

  struct LoginStep {
    Errc code = Errc::kOk;  // kForbidden: it is wrong. kOverloaded: `guesses` refuses it
    std::string answer{};
  };
  /// Gives `login` the client's first, then its last message. After that one, kOk is a login.
  [[nodiscard]] LoginStep scram(std::string_view message, const State& state, Guesses& guesses,
                                std::uint64_t now_ns);
  /// The password of this user was right in this state.
  void on_password(const State& state, const std::string& user);
  /// What on_password() has noted, for the shard that takes the connection over. Empty: nothing.
  [[nodiscard]] std::string export_login() const;
  void import_login(std::string_view bytes);

  /// Takes the rights of `proof` from a policy. False: the connection must end. That is also so if
  /// its user was removed, even if the name is in use again, or has lost the right to a group where
  /// a read may still wait.
  [[nodiscard]] bool follow(const Policy& policy);
  [[nodiscard]] const Rights& rights() const { return rights_; }
  [[nodiscard]] UserLimits limits() const { return allowance_ ? allowance_->limits : UserLimits{}; }

  /// Returns kOk, or the code of the refusal, which it notes. kNotLeader: a name that this node
  /// has not heard of could allow it.
  [[nodiscard]] Errc check(const Request& request);
  /// For one of the reads of a ClientReadMany. If it is allowed, it begins.
  [[nodiscard]] Errc begin_read(GroupId group);
  /// For an append that needs the right `admin` on its group.
  [[nodiscard]] bool may_append_as_admin(GroupId group);
  /// False: the audit log cannot keep the line of this request.
  [[nodiscard]] bool has_room_for(const Request& request) const;
  /// False: the user is at its rate of audit lines, so the request has to wait.
  [[nodiscard]] bool may_begin(const Request& request) const;
  /// An allowed request begins. If it is audited, on_answer() writes its line.
  void begin(const Request& request);
  void on_answer(std::uint64_t request_id, Errc code);
  /// Writes the line of a login, or of its refusal.
  void note_login(Errc code, std::string_view user, std::string_view detail) const;

  /// False: the user is at a limit, and the request has to wait.
  [[nodiscard]] bool pay_for_request(std::size_t size_bytes, std::uint64_t now_ns);
  /// The request that was paid for stands for `count` of them.
  void pay_for_parts(std::size_t count, std::uint64_t now_ns);
  /// `total_bytes`: of all answers since the connection began.
  void pay_for_answers(std::uint64_t total_bytes, std::uint64_t now_ns);
  /// The unpaid bytes up to `total_bytes` cost nothing.
  void waive(std::uint64_t total_bytes) { paid_bytes_ = total_bytes; }

  Proof proof;
  const LogNames* logs = nullptr;  // of the shard that serves it
  tls::ScramServer login;
  bool by_password = false;  // `proof` is that of the login
  bool login_is_over = false;
  /// Older clients would repeat a request with a code that they do not know.
  Errc forbidden = Errc::kInvalidRequest;
  /// When the frame at hand was paid for and begun; 0: not yet. Its handler may put it off.
  std::uint64_t frame_begun_ns = 0;

 private:
  /// The last state that had the user of this connection.
  struct Seen {
    std::uint64_t revision = 0;
    std::array<std::uint8_t, kSaltBytes> salt{};  // the first bytes, of the user's password
  };
  struct OpenAct {
    Request request;
    bool is_noted = false;
  };

  [[nodiscard]] bool is_known(const User& user, std::uint64_t revision) const;
  [[nodiscard]] AuditLog::Line line_of(AuditLog::Source source, const Request& request,
                                       std::string_view outcome) const;
  /// No code: the outcome is unknown.
  void note_once(OpenAct& open, std::optional<Errc> code) const;

  AuditLog& audit_;
  const std::string address_;
  Rights rights_;
  Seen seen_;
  bool is_user_ = false;                        // the last policy had a user of this name
  std::shared_ptr<Allowance> allowance_;        // nullptr: no limits
  std::uint64_t paid_bytes_ = 0;                // of answers
  std::multimap<std::uint64_t, OpenAct> acts_;  // audited and unanswered, by their ids
  std::set<GroupId> read_;  // bounded; if it is full, any group may have been read
};

}  // namespace sluice::access
