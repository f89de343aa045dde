// What `sluice etcd` reads from its clients.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "tests/wire/bytes.h"

namespace sluice::fuzz {

/// The bytes of a connection: HTTP, gRPC, and the requests in it. The first byte chooses how they
/// are cut, and when the client reads.
void etcd_connection(std::span<const std::byte> bytes);
std::vector<test::Bytes> etcd_connection_seeds();

}  // namespace sluice::fuzz
