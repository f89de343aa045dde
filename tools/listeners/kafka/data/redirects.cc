#include "tools/listeners/kafka/data/redirects.h"

namespace sluice::kafka {

bool Redirects::send(const Visit& visit, std::uint64_t now_ns) {
  const std::lock_guard lock(mutex_);
  if (now_ns >= expires_ns_) {
    expires_ns_ = now_ns + kStayNs;
    std::erase_if(sent_, [&](const auto& of) { return now_ns >= of.second.since_ns + kKeptNs; });
  }
  const std::pair key(visit.consumer, visit.log);
  if (const auto found = sent_.find(key); found != sent_.end()) {
    Sent& sent = found->second;
    const bool is_soon = now_ns < sent.since_ns + kStayNs;
    const bool is_stuck = visit.has_records && visit.offset == sent.offset;
    if (!sent.has_returned && (is_soon || is_stuck)) sent = {now_ns, visit.offset, true};
    if (now_ns < sent.since_ns + kStayNs) return false;
  } else if (sent_.size() >= kCountMax) {
    return false;
  }
  sent_[key] = {now_ns, visit.offset};
  return true;
}

}  // namespace sluice::kafka
