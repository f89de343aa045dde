// The loads of perf/compare through the C interface, on the first groups of a running cluster. It
// uses the shared library, so LD_LIBRARY_PATH can name that of another version. It prints one line
// of JSON.
#include <sluice/sluice.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <memory>
#include <numeric>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;
using Event = std::unique_ptr<sluice_event, decltype(&sluice_event_free)>;

void check(int code) {
  if (code != 0) throw std::runtime_error(sluice_last_error());
}

Event checked(sluice_event* taken) {
  Event event(taken, sluice_event_free);
  if (event && event->code != 0) throw std::runtime_error(event->message);
  return event;
}

/// Calls `step()`, which returns a number of entries, for some time. Returns their sum.
template <class Step>
std::uint64_t repeat(Seconds length, const Step& step) {
  std::uint64_t entries = 0;
  for (const auto end = Clock::now() + length; Clock::now() < end;) entries += step();
  return entries;
}

template <class Step>
void measure(Seconds warmup, Seconds length, const Step& step) {
  repeat(warmup, step);
  const auto began = Clock::now();
  const std::clock_t cpu_before = std::clock();
  const auto entries = static_cast<double>(repeat(length, step));
  const double cpu_us = 1e6 * static_cast<double>(std::clock() - cpu_before) / CLOCKS_PER_SEC;
  if (entries == 0) throw std::runtime_error("no entry came while it was measured");
  std::cout << R"({"entries_per_s": )" << entries / Seconds(Clock::now() - began).count()
            << R"(, "client_cpu_us_per_entry": )" << cpu_us / entries << "}\n";
}

class Load {
 public:
  Load(const char* nodes, std::uint32_t groups, std::size_t outstanding, std::size_t entry_bytes)
      : groups_(groups), results_(outstanding), entry_(entry_bytes, 'x') {
    sluice_session_options options{};
    options.size = sizeof options;
    options.nodes = nodes;
    options.timeout_ms = 60'000;
    check(sluice_queue_new(1u << 20, &queue_));
    check(sluice_session_open(&options, queue_, &session_));
  }
  ~Load() {
    sluice_consumer_free(consumer_);
    sluice_writer_free(writer_);
    sluice_session_free(session_);
    sluice_queue_free(queue_);
  }
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  void open_writer() {
    check(sluice_writer_open(session_, 0, 0, &writer_));
    next_event();
  }

  /// Fills the window, with each group in turn but not beyond `entries_max`, and takes results.
  std::size_t append(std::uint64_t entries_max = UINT64_MAX) {
    for (; sent_ < entries_max && sent_ - done_ < results_.size(); ++sent_) {
      const auto group = static_cast<std::uint32_t>(sent_ % groups_);
      check(writer_ != nullptr ? sluice_writer_append(writer_, 0, entry_.data(), entry_.size())
                               : sluice_append(session_, 0, group, entry_.data(), entry_.size()));
    }
    const std::size_t count = sluice_poll_results(queue_, results_.data(), results_.size(), 1000);
    for (const sluice_result& result : std::span(results_).first(count)) checked(result.event);
    done_ += count;
    return count;
  }

  /// Replays all of group 0.
  std::uint64_t replay() {
    std::uint64_t entries = 0;
    for (sluice_checkpoint after{};;) {
      check(sluice_replay(session_, 0, 0, &after, 0));
      const Event batch = next_event();
      if (batch->entry_count == 0) return entries;
      entries += batch->entry_count;
      sluice_entry_checkpoint(&batch->entries[batch->entry_count - 1], &after);
    }
  }

  void open_consumer() {
    std::vector<std::uint32_t> logs(groups_);
    std::iota(logs.begin(), logs.end(), 0u);
    sluice_consumer_options options{};
    options.size = sizeof options;
    options.name = "perf";
    options.groups = logs.data();
    options.group_count = logs.size();
    options.flags = SLUICE_SHARED | SLUICE_START_AT_END;
    options.lease_ms = 60'000;
    check(sluice_consumer_open(session_, &options, &consumer_));
    check(sluice_consumer_logs(consumer_, 0));
    next_event();
  }

  /// Takes a batch, and commits it without waiting.
  std::size_t consume() {
    constexpr std::uint64_t kNext = 1, kCommit = 2;
    check(sluice_consumer_next(consumer_, kNext, 1000));
    Event batch = next_event();
    while (batch->tag != kNext) batch = next_event();
    if (batch->entry_count > 0) check(sluice_consumer_commit(consumer_, kCommit, &batch->offset));
    return batch->entry_count;
  }

 private:
  Event next_event() {
    sluice_event* event = nullptr;
    while (sluice_poll(queue_, &event, 1, SLUICE_FOREVER) == 0) continue;
    return checked(event);
  }

  const std::uint32_t groups_;
  std::vector<sluice_result> results_;
  const std::string entry_;
  sluice_queue* queue_ = nullptr;
  sluice_session* session_ = nullptr;
  sluice_writer* writer_ = nullptr;
  sluice_consumer* consumer_ = nullptr;
  std::uint64_t sent_ = 0, done_ = 0;
};

int usage() {
  std::cerr << "usage: sluice_c_bench ADDRESSES session|writer|replay|consumer OUTSTANDING "
               "ENTRY_BYTES WARMUP_SECONDS SECONDS GROUPS\n"
               "       sluice_c_bench ADDRESSES fill OUTSTANDING ENTRY_BYTES ENTRIES GROUPS\n";
  return 2;
}

}  // namespace

int main(int count, char** arguments) try {
  const std::string call = count > 2 ? arguments[2] : "";
  if (count != (call == "fill" ? 7 : 8)) return usage();
  const auto groups = static_cast<std::uint32_t>(std::stoul(arguments[count - 1]));
  const std::size_t outstanding = std::stoul(arguments[3]);
  if (groups == 0 || outstanding == 0) return usage();
  Load load(arguments[1], groups, outstanding, std::stoul(arguments[4]));
  if (call == "fill") {
    const std::uint64_t entries = std::stoull(arguments[5]);
    for (std::uint64_t done = 0; done < entries;) done += load.append(entries);
    return EXIT_SUCCESS;
  }
  const Seconds warmup(std::stod(arguments[5])), length(std::stod(arguments[6]));
  if (call == "session" || call == "writer") {
    if (call == "writer") load.open_writer();
    measure(warmup, length, [&] { return load.append(); });
  } else if (call == "replay") {
    measure(warmup, length, [&] { return load.replay(); });
  } else if (call == "consumer") {
    load.open_consumer();
    measure(warmup, length, [&] { return load.consume(); });
  } else {
    return usage();
  }
  return EXIT_SUCCESS;
} catch (const std::exception& error) {
  std::cerr << "sluice_c_bench: " << error.what() << '\n';
  return EXIT_FAILURE;
}
