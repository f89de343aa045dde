// sluice_session_guard: appends through a real session to a node, for callgrind to count what all
// threads of the client do. It submits a window of entries, and then waits for all of them.
//
// The counts depend on how often the session's thread runs in between. So all threads share one
// processor, under a policy where a wake-up does not preempt the caller.
#include <sched.h>
#include <sluice/session.h>
#include <sluice/sluice.h>

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_START_INSTRUMENTATION
#define CALLGRIND_STOP_INSTRUMENTATION
#endif

namespace {

constexpr std::uint32_t kTimeoutMs = 120'000;

struct Shape {
  std::string address;
  bool is_writer = false;
  std::uint32_t window = 0, groups = 0, windows = 0;
  std::string entry = std::string(100, 'x');
};

void take_turns() {
  cpu_set_t one;
  CPU_ZERO(&one);
  CPU_SET(static_cast<unsigned>(::sched_getcpu()), &one);
  const sched_param none{};
  if (::sched_setaffinity(0, sizeof one, &one) != 0 ||
      ::sched_setscheduler(0, SCHED_BATCH, &none) != 0) {
    throw std::runtime_error("cannot choose the processor or the policy of the threads");
  }
}

template <class Window>
void count(const Shape& shape, const Window& window) {
  for (std::uint32_t i = 0; i < shape.windows / 4; ++i) window();
  CALLGRIND_START_INSTRUMENTATION;
  for (std::uint32_t i = 0; i < shape.windows; ++i) window();
  CALLGRIND_STOP_INSTRUMENTATION;
}

template <class Append>
void count_futures(const Shape& shape, const Append& append) {
  std::vector<decltype(append(0))> futures(shape.window);
  count(shape, [&] {
    for (std::uint32_t i = 0; i < shape.window; ++i) futures[i] = append(i % shape.groups);
    for (auto& future : futures) future.get().value();
  });
}

void in_cpp(const Shape& shape) {
  const auto session = sluice::client::Session::open(
                           {.client = {.nodes = {shape.address}}, .timeout_ms = kTimeoutMs})
                           .value();
  if (shape.is_writer) {
    const auto writer = session.writer(sluice::GroupId(0)).get().value();
    return count_futures(shape, [&](std::uint32_t) { return writer.append(shape.entry); });
  }
  count_futures(shape, [&](std::uint32_t group) {
    return session.append(sluice::GroupId(group), shape.entry);
  });
}

void check(int code) {
  if (code != 0) throw std::runtime_error(sluice_last_error());
}

void in_c(const Shape& shape) {
  sluice_queue* queue = nullptr;
  sluice_session* session = nullptr;
  sluice_writer* writer = nullptr;
  sluice_session_options options{};
  options.size = sizeof options;
  options.nodes = shape.address.c_str();
  options.timeout_ms = kTimeoutMs;
  check(sluice_queue_new(0, &queue));
  check(sluice_session_open(&options, queue, &session));
  std::vector<sluice_result> results(shape.window);
  const auto take = [&](std::size_t left) {
    while (left > 0) {
      const std::size_t taken = sluice_poll_results(queue, results.data(), left, SLUICE_FOREVER);
      for (const sluice_result& result : std::span(results).first(taken)) {
        if (result.event == nullptr) continue;
        if (result.event->code != 0) throw std::runtime_error(result.event->message);
        sluice_event_free(result.event);
      }
      left -= taken;
    }
  };
  if (shape.is_writer) {
    check(sluice_writer_open(session, 0, 0, &writer));
    take(1);
  }
  const std::string& entry = shape.entry;
  count(shape, [&] {
    for (std::uint32_t i = 0; i < shape.window; ++i) {
      check(shape.is_writer
                ? sluice_writer_append(writer, i, entry.data(), entry.size())
                : sluice_append(session, i, i % shape.groups, entry.data(), entry.size()));
    }
    take(shape.window);
  });
  sluice_writer_free(writer);
  sluice_session_free(session);
  sluice_queue_free(queue);
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 7) {
    std::cerr << "usage: sluice_session_guard ADDRESS cpp|c session|writer WINDOW GROUPS WINDOWS\n";
    return 2;
  }
  const auto number = [&](int i) { return static_cast<std::uint32_t>(std::stoul(argv[i])); };
  const Shape shape{.address = argv[1],
                    .is_writer = std::string(argv[3]) == "writer",
                    .window = number(4),
                    .groups = number(5),
                    .windows = number(6)};
  take_turns();
  std::string(argv[2]) == "c" ? in_c(shape) : in_cpp(shape);
  return EXIT_SUCCESS;
} catch (const std::exception& error) {
  std::cerr << "sluice_session_guard: " << error.what() << '\n';
  return EXIT_FAILURE;
}
