// Opens the ports of listeners, and says how many connections they can have.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "engine/io/io.h"

namespace sluice::listeners {

/// Listens at the first of a name's addresses that this machine has. `listen` tries one of them.
/// Both return 0 or errno. It waits up to 3 s for a port that is in use, because the ring of a
/// killed process holds its port for a moment.
[[nodiscard]] int listen_at_first(std::size_t address_count,
                                  const std::function<int(std::size_t)>& listen);

/// The same for a loop with an Io. `address` is HOST:PORT.
///
/// Errors    One line of text, which names `option`.
[[nodiscard]] std::expected<io::Handle, std::string> open_port(io::Io& io,
                                                               const std::string& address,
                                                               std::string_view option);

/// `address` has a sockaddr_in or a sockaddr_in6.
[[nodiscard]] bool is_loopback(std::span<const std::byte> address);

/// Lowers `wanted` until half of the limit of open files is left for the node.
[[nodiscard]] std::uint32_t connections_that_fit(std::uint32_t wanted,
                                                 std::uint32_t descriptors_each);

}  // namespace sluice::listeners
