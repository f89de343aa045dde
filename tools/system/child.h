// Starts other programs.
#pragma once

#include <sys/types.h>

#include <expected>
#include <string>
#include <vector>

namespace sluice::system {

struct ChildOptions {
  /// The path of the program, or a name in PATH. Empty: the first argument.
  std::string program{};
  /// These descriptors become its standard streams and its directory. -1: as in this process.
  int input = -1, output = -1, errors = -1, directory = -1;
  /// A process group of its own keeps the terminal's signals away, and one signal ends all of it.
  bool has_own_group = false;
  /// It is killed when the calling thread ends, and inherits only the standard streams.
  bool is_supervised = false;
};

/// Returns once the program runs. It blocks no signal and does not ignore SIGPIPE, whatever this
/// process does.
///
/// Errors    The errno of the step that failed. No process is left then.
[[nodiscard]] std::expected<pid_t, int> start_child(const std::vector<std::string>& arguments,
                                                    const ChildOptions& options);

/// Waits for its end. Returns its exit status, or 128 plus the number of the signal that ended it.
int wait_for_child(pid_t child);

}  // namespace sluice::system
