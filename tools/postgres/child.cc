#include "tools/postgres/child.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/system/atomic_file.h"
#include "tools/system/child.h"

namespace sluice::postgres {

Child::Child(const std::vector<std::string>& arguments, bool feed, int output)
    : name_(arguments.front()) {
  std::array<int, 2> pipe = {-1, -1};
  if (feed && ::pipe2(pipe.data(), O_CLOEXEC) != 0)
    throw tools::Failure(fmt::format("no pipe: {}", std::strerror(errno)));
  const auto started = system::start_child(arguments, {.input = pipe[0], .output = output});
  if (pipe[0] >= 0) ::close(pipe[0]);
  input_ = pipe[1];
  pid_ = started.value_or(-1);
  if (started) return;
  if (input_ >= 0) ::close(input_);
  throw tools::Failure(fmt::format("{} cannot be run: {}", name_, std::strerror(started.error())));
}

Child::~Child() {
  if (pid_ > 0) (void)finish();
}

void Child::write(std::span<const std::byte> bytes) {
  if (!system::write_all(input_, bytes)) throw tools::Failure(fmt::format("{} ended early", name_));
}

int Child::finish() {
  if (input_ >= 0) ::close(std::exchange(input_, -1));
  return system::wait_for_child(std::exchange(pid_, -1));
}

int run_shell(const std::string& command) {
  return Child({"sh", "-c", command}, /*feed=*/false).finish();
}

std::string output_of(const std::vector<std::string>& arguments) {
  // A file takes all of it, and needs no reader meanwhile.
  const std::unique_ptr<std::FILE, decltype(&std::fclose)> file(std::tmpfile(), &std::fclose);
  if (!file) throw tools::Failure(fmt::format("no temporary file: {}", std::strerror(errno)));
  const int status = Child(arguments, /*feed=*/false, ::fileno(file.get())).finish();
  if (status != 0)
    throw tools::Failure(fmt::format("{} failed, with exit status {}", arguments.front(), status));
  std::rewind(file.get());
  std::string output;
  for (int c = 0; (c = std::fgetc(file.get())) != EOF;) output += static_cast<char>(c);
  return output;
}

void run_program(const std::vector<std::string>& arguments) {
  Child child(arguments, /*feed=*/false);
  const int status = child.finish();
  if (status != 0)
    throw tools::Failure(fmt::format("{} failed, with exit status {}", arguments.front(), status));
}

}  // namespace sluice::postgres
