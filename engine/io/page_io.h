// An Io that gets the pages of a buffer from the kernel before its loop uses them. The first touch
// of 2 MiB takes 4 ms in a virtual machine whose host provides memory lazily. Ask for it with
// dynamic_cast.
#pragma once

#include <cstddef>
#include <memory>
#include <span>

namespace sluice::io {

/// Prepares a buffer from its start, in the background. It changes no byte, so the owner may also
/// use what is not ready. Only the thread of the loop calls it.
class PagePreparer {
 public:
  virtual ~PagePreparer() = default;
  /// Asks for the first `size_bytes`, or for the whole buffer if that is less.
  virtual void want(std::size_t size_bytes) = 0;
  /// So much can be written without a page fault. It never falls.
  [[nodiscard]] virtual std::size_t ready_bytes() = 0;
};

class PageIo {
 public:
  /// At least `first_bytes` are ready when it returns. `memory` begins at a page, and outlives the
  /// result.
  [[nodiscard]] virtual std::unique_ptr<PagePreparer> prepare_pages(std::span<std::byte> memory,
                                                                    std::size_t first_bytes) = 0;

 protected:
  ~PageIo() = default;
};

}  // namespace sluice::io
