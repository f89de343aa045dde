// The exception of everything in this folder that may block. The proxy's loop throws nothing.
#pragma once

#include <cerrno>
#include <stdexcept>
#include <string>
#include <system_error>

namespace sluice::redis {

struct Error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

[[noreturn]] inline void throw_errno(const std::string& what, int number = errno) {
  throw Error(what + ": " + std::generic_category().message(number));
}

}  // namespace sluice::redis
