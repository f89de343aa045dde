// A subscription: the committed entries of one group, in order, in the process of any node.
//
//   auto log = engine->subscribe(GroupId(0), {.from = Index(1)}).value();
//   while (auto batch = log->next(/*timeout_ms=*/1000)) {
//     for (const LogEntry& entry : *batch) use(entry.data);
//   }
//
// Entries are not copied: they lie where the node has received them, or has read them from disk. A
// slow subscriber never delays an append. It falls behind, and then gets its entries from disk.
// next() decompresses compressed batches into memory of the subscription.
//
// Threads: one thread at a time uses a subscription. It may outlive its Engine.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "engine/engine.h"
#include "engine/replica/log_entry.h"
#include "wire/result.h"

#pragma GCC visibility push(default)
namespace sluice {

struct SubscribeOptions {
  /// The first index. An atomic batch comes whole, so it can begin earlier. kOldest: wherever the
  /// log begins.
  Index from{1};
  static constexpr Index kOldest{};
  /// Memory that the node fills ahead of next(); at least 1. The last batch can exceed it.
  std::uint64_t credit_bytes = std::uint64_t{8} << 20;
  /// Memory that all pins of this subscription may hold. A batch from disk holds its read buffer:
  /// 1 MiB, or more for a larger entry. A compressed one also holds its entries.
  std::uint64_t pin_bytes_max = std::uint64_t{64} << 20;
};

class Subscription {
 public:
  virtual ~Subscription() = default;

  /// Returns the next entries, and gives back the credit of those before. Empty: none came in time.
  ///
  /// Units     `timeout_ms`: milliseconds; 0 does not wait.
  /// Errors    They are final, and come after all entries before them.
  ///           kTrimmed: the next entry is gone. kUnknownGroup: the group was deleted.
  ///           kShuttingDown: the node has stopped. kIo: the next entry is compressed, and liblz4
  ///           or libzstd is missing. kBadContent: it cannot be decompressed.
  /// Lifetime  The entries and their data are valid until the next call.
  [[nodiscard]] virtual Result<std::span<const LogEntry>> next(std::uint32_t timeout_ms) = 0;

  /// Keeps the data of the entries that next() returned last where it is, as long as a copy of the
  /// pin exists. Copy the LogEntry values that you need. A pin takes no credit.
  ///
  /// Errors    kOverloaded: `pin_bytes_max` is reached. kInvalidRequest: there are no entries.
  /// Lifetime  A pin may outlive the subscription and the node, and may end on any thread.
  using Pin = std::shared_ptr<const void>;
  [[nodiscard]] virtual Result<Pin> pin() = 0;

  /// Returns a descriptor for poll(2) or epoll. After next() has returned no entries, it becomes
  /// readable when there may be some. Do not read or close it.
  [[nodiscard]] virtual int descriptor() const = 0;
};

}  // namespace sluice
#pragma GCC visibility pop
