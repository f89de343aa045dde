#include "tools/node/huge_heap.h"

#include <dlfcn.h>
#include <jemalloc/jemalloc.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <tuple>
#include <utility>

namespace sluice::tools {
namespace {

extent_hooks_t* usual_hooks = nullptr;
extent_hooks_t huge_hooks;
std::atomic<bool> advises_huge_pages = false;

constexpr std::size_t kPageBytes = 4096;
constexpr std::size_t kHugePageBytes = 2u << 20, kHeapStepBytes = 2 * kHugePageBytes;
std::atomic<void*> next_heap_step = nullptr;  // full of zeros

void* allocate_huge(extent_hooks_t*, void* at, std::size_t size, std::size_t alignment, bool* zero,
                    bool* commit, unsigned arena) {
  if (at == nullptr && size == kHeapStepBytes && alignment <= kHugePageBytes) {
    if (void* const step = next_heap_step.exchange(nullptr)) {
      next_heap_step.notify_one();
      *zero = *commit = true;
      return step;
    }
  }
  void* const memory = usual_hooks->alloc(usual_hooks, at, size, alignment, zero, commit, arena);
  if (memory != nullptr && advises_huge_pages) (void)::madvise(memory, size, MADV_HUGEPAGE);
  return memory;
}

/// nullptr in a program with a sanitizer, which has another allocator.
auto heap_control() {
  return reinterpret_cast<decltype(&mallctl)>(::dlsym(RTLD_DEFAULT, "mallctl"));
}

std::size_t small_objects_bytes() {
  const auto control = heap_control();
  std::uint64_t epoch = 1;
  (void)control("epoch", nullptr, nullptr, &epoch, sizeof epoch);  // renews the statistics
  const std::string name =
      "stats.arenas." + std::to_string(MALLCTL_ARENAS_ALL) + ".small.allocated";
  std::size_t bytes = 0, size = sizeof bytes;
  (void)control(name.c_str(), &bytes, &size, nullptr, 0);
  return bytes;
}

std::int64_t thread_time_ns() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

/// Returns true if that was slow, as in a virtual machine whose host provides memory at its first
/// use. A huge page then holds a core for milliseconds, and all threads that wait for this core.
bool touch_huge_pages(void* step) {
  constexpr std::int64_t kSlowStepNs = 2'000'000;
  const std::int64_t began_ns = thread_time_ns();
  (void)::madvise(step, kHeapStepBytes, MADV_HUGEPAGE);
  for (std::size_t at = 0; at < kHeapStepBytes; at += kPageBytes)
    static_cast<volatile char*>(step)[at] = 0;
  // Else the kernel would fill the holes that jemalloc gives back.
  if (!advises_huge_pages) (void)::madvise(step, kHeapStepBytes, MADV_NOHUGEPAGE);
  return thread_time_ns() - began_ns > kSlowStepNs;
}

/// It takes more processor time, but leaves the core to any thread that needs it.
void touch_small_pages(void* step) {
  constexpr std::size_t kBytesPerTurn = 4 * kPageBytes;
  (void)::madvise(step, kHeapStepBytes, MADV_NOHUGEPAGE);
  for (std::size_t at = 0; at < kHeapStepBytes; at += kPageBytes) {
    if (at % kBytesPerTurn == 0) std::this_thread::yield();
    static_cast<volatile char*>(step)[at] = 0;
  }
}

/// When it has ended, jemalloc maps its steps itself.
void prepare_heap_steps() {
  constexpr int kStepsMax = 8192;  // each can count against vm.max_map_count
  constexpr int kSlowStepsMax = 3;
  ::pthread_setname_np(::pthread_self(), "heap");
  // Not the lowest priority: a page fault holds locks that other threads need.
  std::ignore = ::nice(5);
  std::size_t small_bytes = small_objects_bytes();
  int slow_steps = 0;  // in a row
  for (int steps = 0; steps < kStepsMax; ++steps) {
    bool zero = true, commit = true;
    void* const step = usual_hooks->alloc(usual_hooks, nullptr, kHeapStepBytes, kHugePageBytes,
                                          &zero, &commit, /*arena=*/0);
    if (step == nullptr) return;
    if (advises_huge_pages) (void)::madvise(step, kHeapStepBytes, MADV_HUGEPAGE);
    // Large objects leave gaps in a step, which cost nothing as long as nobody touches them.
    const std::size_t before = std::exchange(small_bytes, small_objects_bytes());
    if (small_bytes >= before + kHeapStepBytes / 2) {
      if (slow_steps < kSlowStepsMax || advises_huge_pages) {
        slow_steps = touch_huge_pages(step) ? slow_steps + 1 : 0;
      } else {
        touch_small_pages(step);
      }
    }
    next_heap_step = step;
    next_heap_step.wait(step);
  }
}

template <class Value>
void set_in_all_arenas(const char* setting, Value value) {
  const auto control = heap_control();
  unsigned arenas = 0;
  std::size_t size = sizeof arenas;
  (void)control("opt.narenas", &arenas, &size, nullptr, 0);
  for (unsigned arena = 0; arena < arenas; ++arena) {
    const std::string name = "arena." + std::to_string(arena) + "." + setting;
    (void)control(name.c_str(), nullptr, nullptr, &value, sizeof(Value));
  }
}

/// jemalloc's own option `thp` is read before main(), when the node's options are not known.
bool hook_heap() {
  const char* const options = std::getenv("MALLOC_CONF");
  if (options != nullptr && std::string_view(options).contains("thp:")) return false;
  const auto control = heap_control();
  if (control == nullptr) return false;
  if (usual_hooks != nullptr) return true;
  // Before 5.3, the usual hook needs the arena that it is about to make.
  const char* version = "";
  std::size_t size = sizeof version;
  if (control("version", &version, &size, nullptr, 0) != 0 || ::strverscmp(version, "5.3") < 0) {
    return false;
  }
  size = sizeof(extent_hooks_t*);
  if (control("arena.0.extent_hooks", &usual_hooks, &size, nullptr, 0) != 0) return false;
  huge_hooks = *usual_hooks;
  huge_hooks.alloc = allocate_huge;
  set_in_all_arenas("extent_hooks", &huge_hooks);
  return true;
}

}  // namespace

bool use_huge_heap() {
  // Only afterwards: the hooks make all arenas, and those without a thread need no huge page.
  advises_huge_pages = hook_heap();
  return advises_huge_pages;
}

bool grow_heap_ahead() {
  if (!hook_heap()) return false;
  set_in_all_arenas("retain_grow_limit", kHeapStepBytes);
  static std::once_flag started;
  std::call_once(started, [] { std::thread(prepare_heap_steps).detach(); });
  return true;
}

}  // namespace sluice::tools
