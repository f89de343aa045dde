// TLS for one connection, without IO.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace sluice::redis {

class Cipher {
 public:
  virtual ~Cipher() = default;
  /// Appends to both strings. After false, nothing more comes from the other side.
  [[nodiscard]] virtual bool decrypt(std::string_view received, std::string& plain,
                                     std::string& to_send) = 0;
  /// Appends to `to_send`. It keeps `plain` until the handshake is complete.
  virtual void encrypt(std::string_view plain, std::string& to_send) = 0;

  /// Called at most once, inside decrypt(). `problem` is empty after a success, which only a cipher
  /// for clients reports: a node is proven by its greeting.
  std::function<void(std::string_view problem)> on_handshake;
};

/// The proxy's thread calls it.
using MakeCipher = std::function<std::unique_ptr<Cipher>()>;

/// For the port of Redis' clients. The directory has tls.crt and tls.key, and ca.crt if clients
/// must show a certificate. New connections follow changes of the files. Throws Error.
[[nodiscard]] MakeCipher make_client_ciphers(const std::string& directory, bool verifies_clients,
                                             std::function<void(const std::string&)> warn);

}  // namespace sluice::redis
