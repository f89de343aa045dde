// Decides what an operator hears about the attempts to reload certificates.
#pragma once

#include <expected>
#include <string>
#include <utility>

namespace sluice::tls {

class Reloads {
 public:
  /// Takes the result of an attempt: whether new files are in use, or why they are not. Returns
  /// true if problem() has changed. A certificate and its key are replaced one after the other, so
  /// only the second failure in a row is a problem.
  bool note(const std::expected<bool, std::string>& attempt) {
    if (!std::exchange(has_failed_, !attempt) && !attempt) return false;
    const std::string now = attempt ? "" : attempt.error();
    return std::exchange(problem_, now) != now;
  }

  /// Returns true if the last attempt has failed.
  [[nodiscard]] bool has_failed() const { return has_failed_; }
  /// Returns why the old certificates stay in use, or nothing.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  bool has_failed_ = false;
  std::string problem_;
};

}  // namespace sluice::tls
