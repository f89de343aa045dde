// What a node reads before a login, and the users that it gets from clients, peers and its disk.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "tests/wire/bytes.h"

namespace sluice::fuzz {

void login(std::span<const std::byte> bytes);
std::vector<test::Bytes> login_seeds();
void users(std::span<const std::byte> bytes);
std::vector<test::Bytes> users_seeds();

}  // namespace sluice::fuzz
