#include "tools/node/huge_heap.h"

#include <dlfcn.h>
#include <jemalloc/jemalloc.h>
#include <sys/mman.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>

namespace sluice::tools {
namespace {

extent_hooks_t* usual_hooks = nullptr;
extent_hooks_t huge_hooks;
std::atomic<bool> advises_huge_pages = false;

void* allocate_huge(extent_hooks_t*, void* at, std::size_t size, std::size_t alignment, bool* zero,
                    bool* commit, unsigned arena) {
  void* const memory = usual_hooks->alloc(usual_hooks, at, size, alignment, zero, commit, arena);
  if (memory != nullptr && advises_huge_pages) (void)::madvise(memory, size, MADV_HUGEPAGE);
  return memory;
}

}  // namespace

/// jemalloc's own option `thp` is read before main(), when the number of groups is not known.
bool use_huge_heap() {
  const char* const options = std::getenv("MALLOC_CONF");
  if (options != nullptr && std::string_view(options).contains("thp:")) return false;
  // A program with a sanitizer has another allocator.
  const auto control = reinterpret_cast<decltype(&mallctl)>(::dlsym(RTLD_DEFAULT, "mallctl"));
  if (control == nullptr) return false;
  if (usual_hooks != nullptr) return true;
  // Before 5.3, the usual hook needs the arena that it is about to make.
  const char* version = "";
  std::size_t size = sizeof version;
  if (control("version", &version, &size, nullptr, 0) != 0 || ::strverscmp(version, "5.3") < 0) {
    return false;
  }
  unsigned arenas = 0;
  size = sizeof arenas;
  if (control("opt.narenas", &arenas, &size, nullptr, 0) != 0) return false;
  size = sizeof(extent_hooks_t*);
  if (control("arena.0.extent_hooks", &usual_hooks, &size, nullptr, 0) != 0) return false;
  huge_hooks = *usual_hooks;
  huge_hooks.alloc = allocate_huge;
  extent_hooks_t* hooks = &huge_hooks;
  for (unsigned arena = 0; arena < arenas; ++arena) {
    const std::string name = "arena." + std::to_string(arena) + ".extent_hooks";
    (void)control(name.c_str(), nullptr, nullptr, &hooks, size);
  }
  // Only now: the loop has made all arenas, and those without a thread need no huge page.
  advises_huge_pages = true;
  return true;
}

}  // namespace sluice::tools
