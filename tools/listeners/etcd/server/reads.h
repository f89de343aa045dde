// The calls that read keys. Those of one round share a round trip to the leader, and a View.
//
// Short reads run on the thread of the clients. Long ones run on a thread of their own, one at a
// time, so that they delay neither other calls nor the writes.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "tools/listeners/etcd/server/context.h"

namespace sluice::etcd::server {

class Reads {
 public:
  explicit Reads(Context& context);

  /// Takes a Range, a Txn without writes, a HashKV or a LeaseLeases. Precondition: check() has
  /// passed it.
  void add(const CallPtr& call, std::string_view message, bool linearizable);
  /// Asks for the views of new reads, and continues those that wait for memory.
  void settle();

 private:
  struct Read {
    CallPtr call;
    Method method{};
    std::string message;
    std::uint64_t began_ns = 0;
    std::shared_ptr<const View> view{};
    std::shared_ptr<const Leases::Frozen> leases{};  // for LeaseLeases
  };
  using Batch = std::vector<Read>;
  struct LongRead {
    Read read;
    std::string response;  // with its prefix and header
  };

  void ask(Batch batch, bool linearizable);
  void begin(Read read);
  /// Returns false if the read is not for this thread, or must wait for memory.
  [[nodiscard]] bool try_short(const Read& read);
  /// Drops the first reads that are cancelled or have waited too long. Returns false if none is
  /// left.
  [[nodiscard]] bool has_next(std::deque<Read>& reads);
  void start_long(Read read);
  void work(const std::stop_token& stop);

  Context& context_;
  Batch linearizable_, serializable_;
  std::deque<Read> short_, long_;  // they wait for memory, or for the thread
  etcdserverpb::RangeRequest range_;
  std::string fields_;
  bool is_working_ = false;

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::optional<LongRead> next_;
  std::jthread thread_;
};

}  // namespace sluice::etcd::server
