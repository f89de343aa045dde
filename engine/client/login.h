// What the connections of a client show to nodes: its certificates, and its password.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <string_view>

#include "engine/client/client.h"
#include "engine/tls/context.h"
#include "engine/tls/scram.h"

namespace sluice::client {

struct Login {
  std::shared_ptr<tls::Context> certificates;
  std::string user;  // empty: the certificate names it
  tls::Password password;
  std::string password_line;  // that `password` was made of
  std::string password_file;  // empty: there is none

  /// Reads the files again. Blocks.
  void refresh();

  /// nullptr: the client comes without TLS. Errors  one line for people.
  [[nodiscard]] static std::expected<std::shared_ptr<Login>, std::string> open(
      const Credentials& credentials);
};

/// Returns the first line of a password file as it is, with a byte order mark if it has one.
/// Blocks. Errors  one line for people.
[[nodiscard]] std::expected<std::string, std::string> read_password_line(const std::string& path);
/// False for a pipe, which can be read only once.
[[nodiscard]] bool can_be_read_again(const std::string& path);

}  // namespace sluice::client
