// Descriptors and addresses.
#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace sluice::redis {

class Fd {
 public:
  Fd() = default;
  explicit Fd(int number) : number_(number) {}
  Fd(Fd&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Fd& operator=(Fd&& other) noexcept {
    Fd old(std::exchange(number_, std::exchange(other.number_, -1)));
    return *this;
  }
  ~Fd() {
    if (number_ >= 0) ::close(number_);
  }

  [[nodiscard]] int get() const { return number_; }
  explicit operator bool() const { return number_ >= 0; }

 private:
  int number_ = -1;
};

struct Address {
  sockaddr_storage storage{};
  socklen_t size = 0;

  [[nodiscard]] const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  [[nodiscard]] bool is_loopback() const;
  /// Returns "10.0.0.1:4711" or "[::1]:4711".
  [[nodiscard]] std::string text() const;
};

/// Returns the host of "host:port" or "[host]:port", as it is written. Throws Error.
[[nodiscard]] std::string host_of(const std::string& address);
/// Returns at least one address. Blocks. Throws Error.
[[nodiscard]] std::vector<Address> resolve(const std::string& address);
/// Precondition: the path has at most 107 bytes.
[[nodiscard]] Address unix_address(const std::string& path);

/// The socket does not block. Throws Error.
[[nodiscard]] Fd listen_at(const std::string& address);
[[nodiscard]] Address own_address(const Fd& socket);
[[nodiscard]] std::uint16_t port_of(const Fd& socket);

/// Begins to connect, and does not block. After a failure the result is empty, and errno is set.
[[nodiscard]] Fd begin_connect(const Address& address);
/// Sends small writes at once, and notices a peer that is gone.
void tune_tcp(const Fd& socket);

}  // namespace sluice::redis
