#include "tools/bench/segment_count.h"

#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cstddef>

namespace sluice::tools {

SegmentCounter::SegmentCounter(const std::vector<std::string>& directories)
    : inotify_(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {
  for (const std::string& directory : directories)
    complete_ &=
        ::inotify_add_watch(inotify_, directory.c_str(), IN_MOVE | IN_DELETE | IN_CREATE) >= 0;
}

SegmentCounter::~SegmentCounter() {
  if (inotify_ >= 0) ::close(inotify_);
}

void SegmentCounter::look() {
  alignas(inotify_event) std::array<char, 4096> events{};
  for (ssize_t size = 0; (size = ::read(inotify_, events.data(), events.size())) > 0;) {
    for (std::size_t at = 0; at < static_cast<std::size_t>(size);) {
      const auto* const event = reinterpret_cast<const inotify_event*>(events.data() + at);
      at += sizeof *event + event->len;
      if ((event->mask & IN_Q_OVERFLOW) != 0) complete_ = false;
      if (event->len == 0) continue;
      const File file{event->wd, event->name};
      if ((event->mask & IN_MOVED_FROM) != 0) renamed_[event->cookie] = file;
      if ((event->mask & IN_CREATE) != 0) created_.insert(file);
      if ((event->mask & IN_DELETE) != 0) {
        retired_.erase(file);
        created_.erase(file);
      }
      if ((event->mask & IN_MOVED_TO) == 0) continue;
      if (const auto from = renamed_.extract(event->cookie)) on_rename(from.mapped(), file);
    }
  }
}

void SegmentCounter::on_rename(const File& from, const File& to) {
  const bool was_segment = from.second.ends_with(".segment") || retired_.erase(from) > 0;
  const bool was_created = created_.erase(from) > 0;
  if (!to.second.ends_with(".segment")) {
    if (was_segment) retired_.insert(to);
  } else if (!was_created) {  // Only a stub gets a segment's name with its first rename.
    ++(was_segment ? counts_.recycled : counts_.created);
  }
}

std::optional<SegmentCounts> SegmentCounter::counts() {
  look();
  if (!complete_) return {};
  return counts_;
}

}  // namespace sluice::tools
