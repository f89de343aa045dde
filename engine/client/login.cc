// Login, and the part of Connection that comes before the hello.
#include "engine/client/login.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include "engine/client/connection.h"
#include "engine/tls/stream.h"
#include "wire/access_generated.h"
#include "wire/byte_order_mark.h"
#include "wire/certificate_name.h"

namespace sluice::client {
namespace {

constexpr std::size_t kPasswordBytesMax = 1024;

/// Version 0.2.0 stored the byte order mark of a file as a part of the password.
tls::Password password_of(const std::string& line) {
  const std::string plain(without_utf8_mark(line));
  return tls::Password(plain, plain == line ? "" : line);
}

}  // namespace

bool can_be_read_again(const std::string& path) {
  std::error_code unknown;
  return std::filesystem::is_regular_file(path, unknown);
}

std::expected<std::string, std::string> read_password_line(const std::string& path) {
  std::ifstream file(path);
  if (!file) return std::unexpected("cannot read " + path + ": " + std::strerror(errno));
  std::array<char, kUtf8Mark.size() + kPasswordBytesMax + sizeof "\r"> buffer{};
  std::string line;
  if (file.getline(buffer.data(), buffer.size())) {
    line.assign(buffer.data(), static_cast<std::size_t>(file.gcount()) - (file.eof() ? 0 : 1));
  }
  if (line.ends_with('\r')) line.pop_back();
  if (!line.empty() && without_utf8_mark(line).size() <= kPasswordBytesMax) return line;
  return std::unexpected("the first line of " + path + " must be a password of 1 to " +
                         std::to_string(kPasswordBytesMax) + " bytes");
}

std::expected<std::shared_ptr<Login>, std::string> Login::open(const Credentials& credentials) {
  std::string password = credentials.password;
  if (password.empty() && !credentials.password_file.empty()) {
    const auto line = read_password_line(credentials.password_file);
    if (!line) return std::unexpected(line.error());
    password = *line;
  }
  if (credentials.user.empty() != password.empty()) {
    return std::unexpected("a login needs a user and a password; a certificate needs neither");
  }
  if (!credentials.user.empty() && !is_plain_name(credentials.user)) {
    return std::unexpected("a user's name has 1 to 64 letters, digits, '.', '_', '-' and '@'");
  }
  if (credentials.tls_dir.empty()) {
    if (credentials.user.empty()) return nullptr;
    return std::unexpected("a login needs TLS: name the directory with the cluster's ca.crt");
  }
  auto certificates = tls::Context::open(credentials.tls_dir);
  if (!certificates) return std::unexpected(certificates.error());
  std::error_code unknown;  // The program may change its working directory later.
  return std::make_shared<Login>(
      std::move(*certificates), credentials.user, password_of(password), password,
      std::filesystem::absolute(credentials.password_file, unknown).string());
}

/// Files that are being replaced may be empty, or not fit each other. Then the old ones serve once
/// more.
void Login::refresh() {
  (void)certificates->refresh();
  if (!can_be_read_again(password_file)) return;
  const auto line = read_password_line(password_file);
  if (!line || *line == password_line) return;
  password_line = *line;
  password = password_of(password_line);
}

void Connection::begin_tls() {
  login_->refresh();
  tls_ = std::make_unique<tls::Stream>(io_.inner(), socket_, *login_->certificates,
                                       tls::Side::kClient);
  if (login_->user.empty()) return;
  scram_ = std::make_unique<tls::ScramClient>(login_->user, tls::make_nonce());
  login_message_ = scram_->first();
}

/// Sends the next message of the login, or the hello. An answer can be reported before the end of
/// the send that it answers.
void Connection::send_greeting() {
  greeting_due_ = send_.pending();
  if (greeting_due_) return;
  out_.clear();
  if (scram_) {
    auto& envelope = out_.envelope();
    envelope.Finish(wire::CreateClientLogin(envelope, 0, envelope.CreateString(login_message_)));
    out_.add_frame(FrameKind::kClientLogin);
  } else {
    owner_.write_hello(*this, out_);
    out_.add_frame(FrameKind::kHello);
  }
  submit_send();
}

bool Connection::on_login_reply(const FrameView& frame) {
  const auto reply = envelope_as<wire::ClientLoginReply>(frame);
  if (frame.kind != FrameKind::kClientLoginReply || !reply) return false;
  const auto code = static_cast<Errc>((*reply)->code());
  const std::string message = flatbuffers::GetString((*reply)->message());
  if (code == Errc::kVersionInactive) {
    scram_.reset();  // the cluster is open, and has no users
  } else if (code == Errc::kForbidden && scram_->may_try_again(login_->password)) {
    dial_again();
    return true;
  } else if (code != Errc::kOk) {
    problem_ = message;
    lose(code == Errc::kForbidden ? code : Errc::kUnreachable);
    return true;
  } else if (scram_->sent_last()) {
    if (!scram_->accepts(message)) return false;
    scram_.reset();
  } else {
    auto last = scram_->last(message, login_->password);
    if (!last) return false;
    login_message_ = std::move(*last);
  }
  send_greeting();
  return true;
}

/// The code for a connection that ended before it was ready.
Errc Connection::why_not_greeted() {
  if (!tls_) return Errc::kUnreachable;
  const tls::Session& session = tls_->session();
  if (!session.problem().empty()) {
    problem_ = "TLS failed: " + session.problem();
    return Errc::kForbidden;
  }
  if (!session.established()) problem_ = "it closed the TLS connection: it may have no certificate";
  return Errc::kUnreachable;
}

}  // namespace sluice::client
