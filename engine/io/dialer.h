// The connects of one Io: which address of a name each one tries, and with which socket.
#pragma once

#include <cstdint>
#include <vector>

#include "engine/io/io.h"

namespace sluice::io {

class Dialer {
 public:
  using Id = std::uint64_t;

  /// Makes the socket for the first attempt. Each begin() needs one end().
  [[nodiscard]] Id begin(const Endpoint& endpoint);
  /// Returns the socket of this attempt, or -errno.
  [[nodiscard]] int socket(Id id) const { return dials_[id].socket; }
  /// The address stays in its place until the attempt ends.
  [[nodiscard]] const Endpoint& address(Id id) const { return dials_[id].addresses.back(); }
  /// No further address is tried.
  void give_up(Id id) { dials_[id].is_given_up = true; }
  /// An attempt ended with `result`. Returns true if there is a new socket for another address.
  [[nodiscard]] bool tries_next(Id id, std::int32_t result);
  /// Returns the socket. If `result` is an error, closes the socket and returns the error.
  [[nodiscard]] std::int32_t end(Id id, std::int32_t result);

 private:
  struct Dial {
    std::vector<Endpoint> addresses;  // that are left; the last one is tried now
    int socket = -1;
    bool is_given_up = false;
  };
  static void open_socket(Dial& dial);

  std::vector<Dial> dials_;  // grows to the most ever in flight, then stays
  std::vector<Id> free_;
  std::vector<Endpoint> silent_;  // addresses that did not answer; the newest are kept
};

}  // namespace sluice::io
