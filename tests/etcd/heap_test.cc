// tools/listeners/etcd/server/heap: free memory goes back to the system.
#include "tools/listeners/etcd/server/heap.h"

#include <gtest/gtest.h>
#include <jemalloc/jemalloc.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <future>
#include <thread>
#include <utility>
#include <vector>

namespace {
thread_local const std::function<void()>* before_next_release = nullptr;
}

/// jemalloc calls this in place of the C library's function.
extern "C" [[gnu::visibility("default")]] int madvise(void* addr, size_t len, int advice) noexcept {
  if (advice == MADV_DONTNEED && before_next_release != nullptr)
    (*std::exchange(before_next_release, nullptr))();
  return static_cast<int>(::syscall(SYS_madvise, addr, len, advice));
}

namespace sluice::etcd::server {
namespace {

class EtcdHeap : public testing::Test {
 protected:
  static constexpr std::size_t kBlockBytes = 1u << 20;

  void SetUp() override {
    ssize_t never = -1;
    ASSERT_EQ(mallctl("arena.0.dirty_decay_ms", nullptr, nullptr, &never, sizeof never), 0);
    for (void*& block : blocks_) {
      block = mallocx(kBlockBytes, MALLOCX_ARENA(0) | MALLOCX_LG_ALIGN(16));
      std::memset(block, 1, kBlockBytes);
    }
  }
  void free_up_to(std::size_t end) {
    while (freed_ < end) dallocx(blocks_[freed_++], 0);
  }
  [[nodiscard]] std::ptrdiff_t resident_blocks() const {
    return std::ranges::count_if(blocks_, [](void* block) {
      unsigned char page = 0;
      return ::mincore(static_cast<char*>(block) + kBlockBytes / 2, 1, &page) == 0 && page != 0;
    });
  }
  /// Another thread calls `release`, and stays in the system call until the result is checked.
  void expect_success_only_after(const std::function<void()>& release) {
    std::promise<void> is_held, may_go;
    const std::function<void()> hold = [&] {
      is_held.set_value();
      may_go.get_future().wait();
    };
    const std::future<void> held = is_held.get_future();
    std::thread other([&] {
      dallocx(mallocx(1, 0), 0);  // jemalloc also uses madvise() to clear a new thread's cache
      before_next_release = &hold;
      release();
    });
    held.wait();
    free_up_to(blocks_.size());
    EXPECT_FALSE(release_free_pages());
    EXPECT_EQ(resident_blocks(), std::ssize(blocks_));
    may_go.set_value();
    other.join();
    EXPECT_TRUE(release_free_pages());
    EXPECT_EQ(resident_blocks(), 0);
  }

  std::vector<void*> blocks_ = std::vector<void*>(32);
  std::size_t freed_ = 0;
};

TEST_F(EtcdHeap, AnArenaThatJemallocSkipsIsNoSuccess) {
  free_up_to(1);
  expect_success_only_after([] { (void)mallctl("arena.0.purge", nullptr, nullptr, nullptr, 0); });
}

TEST_F(EtcdHeap, PagesOnTheirWayAreNoSuccess) {
  free_up_to(blocks_.size());
  expect_success_only_after([] { (void)release_free_pages(); });
}

}  // namespace
}  // namespace sluice::etcd::server
