// Lends the buffers of read windows to clients in this process, so that they need no copy.
//
// A borrower may keep its loan for any time, and end it on any thread, also after the shard. So it
// never holds up a window: one that is filled again leaves its buffer to the loan, and takes the
// buffer that an earlier loan has given back. The number of loans bounds that memory.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "engine/io/buffer.h"
#include "engine/storage/read_window.h"

namespace sluice::serving {

/// The windows must outlive it.
class WindowLoans {
 public:
  static constexpr std::size_t kLoansMax = 8;

  WindowLoans() = default;
  WindowLoans(const WindowLoans&) = delete;
  WindowLoans& operator=(const WindowLoans&) = delete;
  ~WindowLoans();

  /// The bytes that the window has now stay valid while the result exists. Returns nullptr if too
  /// many other buffers are lent.
  [[nodiscard]] std::shared_ptr<const void> lend(storage::ReadWindow& window);
  /// Call it before the window gets a new plan.
  void detach(storage::ReadWindow& window);

 private:
  struct Loan {
    storage::ReadWindow* window = nullptr;  // while it has the lent buffer
    io::AlignedBuffer buffer;               // the lent one, or else a spare one
    std::atomic<std::size_t> borrowers = 0;
  };

  std::vector<std::shared_ptr<Loan>> loans_;
};

}  // namespace sluice::serving
