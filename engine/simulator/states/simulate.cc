#include "engine/simulator/states/simulate.h"

#include <unistd.h>

#include <charconv>
#include <csignal>
#include <cstdio>
#include <string_view>

#include "engine/simulator/states/cluster.h"

namespace sluice {
namespace {

std::string last_words;

void on_crash(int signal) {
  [[maybe_unused]] const auto written =
      ::write(STDOUT_FILENO, last_words.data(), last_words.size());
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

bool parse_seed(std::string_view text, std::uint64_t& seed) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), seed);
  return error == std::errc{} && end == text.data() + text.size();
}

struct Arguments {
  std::uint64_t first = 1, last = 100;
  bool trace = false;

  bool parse(int argc, const char* const* argv) {
    for (int i = 1; i < argc; ++i) {
      const std::string_view option = argv[i];
      trace |= option == "--trace";
      if (option == "--trace") continue;
      if (option != "--seeds" || ++i == argc) return false;
      const std::string_view range = argv[i];
      const std::size_t dots = range.find("..");
      if (!parse_seed(range.substr(0, dots), first)) return false;
      if (!parse_seed(dots == range.npos ? range : range.substr(dots + 2), last)) return false;
    }
    return first <= last;
  }
};

}  // namespace

int simulate_any(int argc, const char* const* argv, const Simulation<StateMachine>& simulation) {
  Arguments arguments;
  if (!arguments.parse(argc, argv)) {
    std::fprintf(stderr, "usage: %s [--seeds FIRST..LAST] [--trace]\n", argv[0]);
    return 2;
  }
  if (!simulation.command || !simulation.describe || !simulation.make) {
    std::fputs("a Simulation needs command, describe, and make or a default constructor\n", stderr);
    return 2;
  }
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // a crash must not take the end of the trace
  const auto on_abort = std::signal(SIGABRT, on_crash);
  const auto on_fault = std::signal(SIGSEGV, on_crash);
  sim::states::Counts counts;
  std::string failure;
  for (std::uint64_t seed = arguments.first; failure.empty(); ++seed) {
    const auto words = [number = std::to_string(seed)](const std::string& what) {
      return "seed " + number + " fails: " + what + "\nsee it with --seeds " + number +
             " --trace\n";
    };
    last_words = words("the program crashes");
    const std::string violation =
        sim::states::Cluster(simulation, seed, arguments.trace, counts).run();
    if (!violation.empty()) failure = words(violation);
    if (seed == arguments.last) break;
  }
  std::signal(SIGABRT, on_abort);
  std::signal(SIGSEGV, on_fault);
  std::string summary = std::to_string(arguments.last - arguments.first + 1) + " seeds pass";
  for (const auto& [what, count] : counts) summary += ", " + std::to_string(count) + " " + what;
  std::fputs((failure.empty() ? summary + "\n" : failure).c_str(), stdout);
  return failure.empty() ? 0 : 1;
}

}  // namespace sluice
