#include "engine/node/notice_thread.h"

#include <pthread.h>

#include <string>
#include <utility>

#include "wire/printable.h"

namespace sluice {

NoticeThread::NoticeThread(Receiver receiver)
    : receiver_(std::move(receiver)), thread_([this] { run(); }) {}

NoticeThread::~NoticeThread() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
    changed_.notify_all();
  }
  thread_.join();
}

void NoticeThread::add(Notice notice) {
  notice.text = printable(notice.text, kNoticeBytesMax);
  const std::lock_guard lock(mutex_);
  if (waiting_.size() >= kWaitingMax) {
    ++left_out_;
    return;
  }
  waiting_.push_back(std::move(notice));
  ++added_;
  changed_.notify_all();
}

void NoticeThread::drain(std::chrono::milliseconds timeout) {
  if (std::this_thread::get_id() == thread_.get_id()) return;
  std::unique_lock lock(mutex_);
  const std::uint64_t last = added_;
  changed_.wait_for(lock, timeout, [&] { return reported_ >= last; });
}

void NoticeThread::run() {
  pthread_setname_np(pthread_self(), "notices");
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return ending_ || !waiting_.empty(); });
    if (waiting_.empty()) return;
    const Notice notice = std::move(waiting_.front());
    waiting_.pop_front();
    const std::uint64_t left_out = std::exchange(left_out_, 0);
    lock.unlock();
    report(notice);
    if (left_out > 0) {
      report(Notice(Notice::Level::kWarning, "notices_left_out",
                    std::to_string(left_out) + " notices are left out: on_notice took too long"));
    }
    lock.lock();
    ++reported_;
    changed_.notify_all();
  }
}

void NoticeThread::report(const Notice& notice) {
  try {
    receiver_(notice);
  } catch (...) {  // NOLINT(bugprone-empty-catch)
    // The program's own error. Nobody here could handle it.
  }
}

}  // namespace sluice
