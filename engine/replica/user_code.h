// Calls code of the user, which may throw anything.
#pragma once

#include <cxxabi.h>

#include <exception>
#include <string>

namespace sluice::replica {

/// The simulator ends the threads of a killed process with this exception.
struct ThreadKilled {};

/// Returns an empty string, or the text of the exception.
template <class Function>
[[nodiscard]] std::string problem_of(Function&& function) {
  try {
    function();
    return {};
  } catch (const std::exception& exception) {
    return *exception.what() != '\0' ? exception.what() : "an exception without a text";
  } catch (const ThreadKilled&) {
    throw;
  } catch (const abi::__forced_unwind&) {
    throw;  // pthread_exit(3), as an interpreter calls it at its end
  } catch (...) {
    return "an exception that is no std::exception";
  }
}

}  // namespace sluice::replica
