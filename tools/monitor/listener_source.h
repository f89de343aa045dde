// The part of the metrics and of the status page that comes from a listener for another protocol.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <utility>

#include "tools/cli/usage.h"

namespace sluice::tools {

class ListenerSource {
 public:
  struct Texts {
    std::string metrics{};
    std::string json = "null";
  };

  /// The source asks `ask` while this object lives. The source outlives it.
  class Attachment {
   public:
    Attachment(ListenerSource& source, std::function<Texts()> ask) : source_(source) {
      source_.set(std::move(ask));
    }
    ~Attachment() { source_.set(nullptr); }
    Attachment(const Attachment&) = delete;
    Attachment& operator=(const Attachment&) = delete;

   private:
    ListenerSource& source_;
  };

  /// However many requests come, it asks the listener twice a second at most.
  [[nodiscard]] Texts newest() {
    const std::lock_guard lock(mutex_);
    if (ask_ && monotonic_ns() >= fresh_until_ns_) {
      texts_ = ask_();
      fresh_until_ns_ = monotonic_ns() + 500'000'000;
    }
    return texts_;
  }

 private:
  void set(std::function<Texts()> ask) {
    const std::lock_guard lock(mutex_);
    ask_ = std::move(ask);
    texts_ = {};
  }

  std::mutex mutex_;
  std::function<Texts()> ask_;
  Texts texts_;
  std::uint64_t fresh_until_ns_ = 0;
};

}  // namespace sluice::tools
