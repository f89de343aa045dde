// Why a call of a Session or a Consumer failed.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "wire/ids.h"
#include "wire/result.h"

#pragma GCC visibility push(default)
namespace sluice::client {

struct Error {
  Errc code = Errc::kOk;  // for programs
  std::string message;    // one line for people
  /// True if the append, commit or trim may have taken effect. False: it has none.
  bool unknown = false;
  /// Of Session::append_many(): the indexes of the first entries, which are in the log. `unknown`
  /// is about the others.
  std::vector<Index> appended{};

  /// Returns true if the same call can succeed later: a queue or a disk was full, or the cluster
  /// did not answer in time. With `unknown`, a repeated append can be in the log twice.
  [[nodiscard]] bool is_temporary() const;
};

template <class T>
using Outcome = std::expected<T, Error>;

}  // namespace sluice::client
#pragma GCC visibility pop
