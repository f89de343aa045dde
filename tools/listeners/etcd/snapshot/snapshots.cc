#include "tools/listeners/etcd/snapshot/snapshots.h"

#include <pthread.h>

#include <condition_variable>
#include <mutex>
#include <stdexcept>
#include <thread>
#include <utility>

#include "tools/listeners/etcd/snapshot/etcd_file.h"
#include "tools/listeners/etcd/store/encoding.h"

namespace sluice::etcd::server {
namespace {

/// Further calls wait, and take their view when they begin.
constexpr std::size_t kTransfersMax = 2;
constexpr std::size_t kBlobBytes = 256u << 10;
/// A view keeps compacted records in memory, so a client must take each blob within this time.
constexpr std::uint64_t kBlobWaitNsMax = 60'000 * net::kMsNs;

}  // namespace

class Snapshots::Transfer {
 public:
  /// Without a leader it takes what this node has, as etcd does: that may be the last copy.
  Transfer(Context& context, CallPtr call) : context_(context), call_(std::move(call)) {
    context.backend.replica()->visit(
        /*linearizable=*/!context.is_leaderless,
        [this, &mailbox = context.mailbox](Result<const StateMachine*> found) {
          if (!found) return mailbox.post([this, code = found.error()] { refuse_with(code); });
          const auto& machine = static_cast<const Machine&>(**found);
          if (const Status status = machine.availability(); status != Status::kOk)
            return mailbox.post([this, status] { refuse_with(status); });
          mailbox.post([this, view = machine.store().view(),
                        leases = machine.store().leases().freeze()] { start(view, leases); });
        });
  }

  /// Passes a blob on. Returns false if the transfer is over, and nothing else refers to it.
  [[nodiscard]] bool advance() {
    if (call_->unsent_bytes() == 0) sent_ns_ = context_.io.now_ns();
    if (context_.io.now_ns() - sent_ns_ > kBlobWaitNsMax)
      call_->finish(Code::kDeadlineExceeded, "the client has not read its snapshot for 60 s");
    const bool may_send = call_->is_open() && context_.allows(*call_, Grant::kAdmin);
    if (!call_->is_open()) thread_.request_stop();

    const std::lock_guard lock(mutex_);
    if (may_send && !response_.empty() && call_->unsent_bytes() == 0) {
      context_.send(*call_, revision_, response_);
      response_.clear();
      taken_.notify_one();
    }
    if (is_done_ && response_.empty())
      call_->finish(failure_.empty() ? Code::kOk : Code::kInternal, failure_);
    return !is_done_ || call_->is_open();
  }

 private:
  void refuse_with(auto reason) {
    refuse(*call_, reason);
    end({});
  }

  void start(const View& view, const Leases::Frozen& leases) try {
    revision_ = view.revision();
    thread_ = std::jthread([this, own = view, leases](const std::stop_token& stop) mutable {
      ::pthread_setname_np(::pthread_self(), "etcd-snapshot");
      std::string failure = write(stop, std::exchange(own, {}), leases);  // It frees the view too.
      end(std::move(failure));
    });
  } catch (const std::system_error& error) {
    end(std::string("cannot start a thread for the snapshot: ") + error.what());
  }

  /// Returns what has failed, or nothing.
  std::string write(const std::stop_token& stop, const View& view,
                    const Leases::Frozen& leases) try {
    std::string blob;
    const auto send = [&](std::string_view bytes, std::uint64_t remaining_bytes) {
      while (!bytes.empty()) {
        const std::string_view part = bytes.substr(0, kBlobBytes - blob.size());
        blob += part;
        bytes.remove_prefix(part.size());
        if (blob.size() < kBlobBytes && remaining_bytes > 0) break;
        hand_over(stop, blob, remaining_bytes + bytes.size());
        blob.clear();
      }
    };
    write_etcd_file(view, leases, send);
    return {};
  } catch (const std::exception& error) {
    return std::string("the snapshot has failed: ") + error.what();
  }

  void hand_over(const std::stop_token& stop, std::string_view blob,
                 std::uint64_t remaining_bytes) {
    std::unique_lock lock(mutex_);
    if (!taken_.wait(lock, stop, [this] { return response_.empty(); }))
      throw std::runtime_error("its call has ended");
    append_number(response_, 2, static_cast<std::int64_t>(remaining_bytes));
    append_bytes(response_, 3, blob);
    context_.loop.waker().wake();
  }

  void end(std::string failure) {
    const std::lock_guard lock(mutex_);
    is_done_ = true;
    failure_ = std::move(failure);
    context_.loop.waker().wake();
  }

  Context& context_;
  const CallPtr call_;
  Revision revision_ = 0;
  std::uint64_t sent_ns_ = 0;

  std::mutex mutex_;
  std::condition_variable_any taken_;
  std::string response_;  // the fields of the next one, or nothing
  bool is_done_ = false;
  std::string failure_;
  std::jthread thread_;  // last, because it uses the other members
};

Snapshots::Snapshots(Context& context) : context_(context) {}
Snapshots::~Snapshots() = default;

void Snapshots::advance() {
  std::erase_if(running_, [](const auto& transfer) { return !transfer->advance(); });
  std::erase_if(waiting_, [](const CallPtr& call) { return !call->is_open(); });
  for (; !waiting_.empty() && running_.size() < kTransfersMax; waiting_.pop_front())
    running_.push_back(std::make_unique<Transfer>(context_, waiting_.front()));
}

}  // namespace sluice::etcd::server
