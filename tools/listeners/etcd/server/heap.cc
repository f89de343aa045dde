#include "tools/listeners/etcd/server/heap.h"

#include <dlfcn.h>
#include <jemalloc/jemalloc.h>

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>

namespace sluice::etcd::server {
namespace {

/// The pages that a thread is giving back are in no statistic.
std::mutex releasing;

void control(const std::string& name, void* out = nullptr, std::size_t* out_bytes = nullptr,
             void* in = nullptr, std::size_t in_bytes = 0) {
  static const auto call = reinterpret_cast<decltype(&mallctl)>(::dlsym(RTLD_DEFAULT, "mallctl"));
  if (call != nullptr) (void)call(name.c_str(), out, out_bytes, in, in_bytes);
}

void tell_all_arenas(const char* order) {
  control("arena." + std::to_string(MALLCTL_ARENAS_ALL) + "." + order);
}

std::size_t free_bytes() {
  std::uint64_t epoch = 1;
  control("epoch", nullptr, nullptr, &epoch, sizeof epoch);  // renews the statistics
  std::size_t pages = 0, page_bytes = 0, size = sizeof pages;
  control("stats.arenas." + std::to_string(MALLCTL_ARENAS_ALL) + ".pdirty", &pages, &size);
  control("arenas.page", &page_bytes, &size);
  return pages * page_bytes;
}

}  // namespace

void release_idle_pages() {
  if (const std::unique_lock lock(releasing, std::try_to_lock); lock) tell_all_arenas("decay");
}

bool release_free_pages() {
  constexpr std::size_t kLeftBytesMax = 8u << 20;  // a busy node frees pages all the time
  const std::unique_lock lock(releasing, std::try_to_lock);
  if (!lock) return false;
  tell_all_arenas("purge");
  return free_bytes() <= kLeftBytesMax;
}

}  // namespace sluice::etcd::server
