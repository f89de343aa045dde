// Why a call of a Session or a Consumer failed.
#pragma once

#include <expected>
#include <string>
#include <utility>
#include <vector>
#include <version>
#ifdef __cpp_lib_format
#include <format>
#endif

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

  /// Returns true if the same call can succeed later: a queue or a disk was full, the cluster did
  /// not answer in time, or an earlier append had failed. With `unknown`, a repeated append can be
  /// in the log twice.
  [[nodiscard]] bool is_temporary() const;
};

/// If you take the value of a failed one, value() throws an exception whose what() is the message.
/// For a session, a writer, a batch, an index or a group, `*` and `->` end the process with it.
template <class T>
using Outcome = std::expected<T, Error>;

}  // namespace sluice::client

template <>
class std::bad_expected_access<sluice::client::Error> : public std::bad_expected_access<void> {
 public:
  explicit bad_expected_access(sluice::client::Error error) : error_(std::move(error)) {}
  [[nodiscard]] const char* what() const noexcept override { return error_.message.c_str(); }
  [[nodiscard]] sluice::client::Error& error() & noexcept { return error_; }
  [[nodiscard]] const sluice::client::Error& error() const& noexcept { return error_; }
  [[nodiscard]] sluice::client::Error&& error() && noexcept { return std::move(error_); }

 private:
  sluice::client::Error error_;
};

// Programs name Outcome as a std::expected, so it cannot become a class of its own. libstdc++ lets
// these members be specialised. NOLINTBEGIN(bugprone-exception-escape,bugprone-macro-parentheses)
// clang-format off: an exception that leaves them ends the program, and prints the error.
#ifdef __GLIBCXX__
#define SLUICE_CHECKED_OUTCOME(T)                                                                         \
  template <> constexpr T* std::expected<T, sluice::client::Error>::operator->() noexcept { return &value(); } \
  template <> constexpr const T* std::expected<T, sluice::client::Error>::operator->() const noexcept { return &value(); } \
  template <> constexpr T& std::expected<T, sluice::client::Error>::operator*() & noexcept { return value(); } \
  template <> constexpr const T& std::expected<T, sluice::client::Error>::operator*() const& noexcept { return value(); } \
  template <> constexpr T&& std::expected<T, sluice::client::Error>::operator*() && noexcept { return std::move(value()); }
#else
#define SLUICE_CHECKED_OUTCOME(T)
#endif
// clang-format on: NOLINTEND(bugprone-exception-escape,bugprone-macro-parentheses)
SLUICE_CHECKED_OUTCOME(sluice::Index)
SLUICE_CHECKED_OUTCOME(sluice::GroupId)

#ifdef __cpp_lib_format
template <class Tag, class Rep>
struct std::formatter<sluice::Id<Tag, Rep>> : std::formatter<Rep> {
  auto format(sluice::Id<Tag, Rep> id, auto& context) const {
    return std::formatter<Rep>::format(id.value(), context);
  }
};
template <class Tag>
struct std::formatter<sluice::Position<Tag>> : std::formatter<std::uint64_t> {
  auto format(sluice::Position<Tag> position, auto& context) const {
    return std::formatter<std::uint64_t>::format(position.value(), context);
  }
};
#endif
#pragma GCC visibility pop
