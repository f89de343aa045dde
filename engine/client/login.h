// What the connections of a client show to nodes: its certificates, and its password.
#pragma once

#include <expected>
#include <memory>
#include <string>

#include "engine/client/client.h"
#include "engine/tls/context.h"
#include "engine/tls/scram.h"

namespace sluice::client {

struct Login {
  std::shared_ptr<tls::Context> certificates;
  std::string user;  // empty: the certificate names it
  tls::Password password;

  /// nullptr: the client comes without TLS. Errors  one line for people.
  [[nodiscard]] static std::expected<std::shared_ptr<Login>, std::string> open(
      const Credentials& credentials);
};

}  // namespace sluice::client
