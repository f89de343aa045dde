#include "tools/listeners/etcd/server/reads.h"

#include <pthread.h>

#include <utility>

#include "tools/listeners/etcd/store/checks.h"

namespace sluice::etcd::server {
namespace {

/// A range is short if it has at most so many versions of keys to look at, and so many bytes.
constexpr std::size_t kShortKeysMax = 64, kShortBytesMax = 256u << 10;
/// A read that waits keeps its view, and so keeps compacted records in memory.
constexpr std::uint64_t kWaitNsMax = 30'000 * net::kMsNs;

bool is_short(const View& view, const etcdserverpb::RangeRequest& request) {
  const Revision revision = request.revision() > 0 && request.revision() >= view.compact_revision
                                ? request.revision()
                                : view.revision();
  // The index counts the present keys without a scan.
  const bool is_present = revision >= view.revision();
  if (is_present && (request.count_only() || request.range_end().empty())) return true;
  const bool stops_at_limit = is_present && request.limit() > 0 &&
                              request.sort_target() == request.KEY &&
                              request.sort_order() != request.DESCEND &&
                              (request.min_mod_revision() | request.max_mod_revision() |
                               request.min_create_revision() | request.max_create_revision()) == 0;
  std::size_t count = 0, size_bytes = 0;
  std::int64_t live_count = 0;
  view.keys.scan({request.key(), request.range_end()}, [&](const Record& newest) {
    const Record* record = &newest;
    for (; record != nullptr && record->mod_revision > revision; record = record->previous)
      if (++count > kShortKeysMax) return false;
    if (record != nullptr && !record->is_deletion()) {
      size_bytes += record->cost_bytes();
      ++live_count;
    }
    return ++count <= kShortKeysMax && (!stops_at_limit || live_count <= request.limit());
  });
  return count <= kShortKeysMax && size_bytes <= kShortBytesMax;
}

Status run_long(Method method, const View& view, std::string_view message, std::string& out) {
  if (method == Method::kRange) {
    etcdserverpb::RangeRequest request;
    const Status status = parse(message, request);
    return status == Status::kOk ? view.range(request, out) : status;
  }
  if (method == Method::kTxn) {
    etcdserverpb::TxnRequest request;
    const Status status = parse(message, request);
    return status == Status::kOk ? view.txn(request, out) : status;
  }
  etcdserverpb::HashKVRequest request;
  const Status status = parse(message, request);
  return status == Status::kOk ? view.hash_kv(request.revision(), out) : status;
}

}  // namespace

Reads::Reads(Context& context)
    : context_(context), thread_([this](const std::stop_token& stop) { work(stop); }) {}

void Reads::add(const CallPtr& call, std::string_view message, bool linearizable) {
  if (!context_.memory.takes_request(message.size())) return refuse(*call, Errc::kOverloaded);
  call->hold(message.size());
  (linearizable ? linearizable_ : serializable_)
      .push_back({call, method_of(*call), std::string(message), context_.io.now_ns()});
}

void Reads::settle() {
  if (!linearizable_.empty()) ask(std::exchange(linearizable_, {}), true);
  if (!serializable_.empty()) ask(std::exchange(serializable_, {}), false);
  while (has_next(short_) && try_short(short_.front())) short_.pop_front();
  if (has_next(long_) && !is_working_ && context_.memory.takes_large_answer()) {
    start_long(std::move(long_.front()));
    long_.pop_front();
  }
}

void Reads::ask(Batch batch, bool linearizable) {
  context_.backend.replica()->visit(
      linearizable, [this, asked = std::move(batch)](Result<const StateMachine*> found) mutable {
        const auto* const machine = static_cast<const Machine*>(found.value_or(nullptr));
        const Errc code = found ? Errc::kOk : found.error();
        const Status status = found ? machine->availability() : Status::kStarting;
        std::shared_ptr<const View> view;
        if (status == Status::kOk) view = std::make_shared<const View>(machine->store().view());
        std::shared_ptr<const Leases::Frozen> leases;
        for (Read& read : asked) {
          if (!view || read.method != Method::kLeaseLeases) continue;
          if (!leases)
            leases = std::make_shared<Leases::Frozen>(machine->store().leases().freeze());
          read.leases = leases;
        }
        context_.mailbox.post(
            [this, code, status, shared = std::move(view), reads = std::move(asked)]() mutable {
              for (Read& read : reads) {
                read.view = shared;
                if (shared) {
                  begin(std::move(read));
                } else {
                  code != Errc::kOk ? refuse(*read.call, code) : refuse(*read.call, status);
                }
              }
            });
      });
}

void Reads::begin(Read read) {
  if (!read.call->is_open()) return;
  if (read.method != Method::kRange) return long_.push_back(std::move(read));
  if (try_short(read)) return;
  (is_short(*read.view, range_) ? short_ : long_).push_back(std::move(read));
}

bool Reads::try_short(const Read& read) {
  Status status = parse(read.message, range_);
  if (!context_.memory.takes_small_answer()) return false;
  if (!is_short(*read.view, range_)) return false;
  fields_.clear();
  if (status == Status::kOk) status = read.view->range(range_, fields_);
  context_.answer(*read.call, status, read.view->revision(), fields_);
  context_.counters.reads.add(context_.io.now_ns() - read.began_ns);
  return true;
}

bool Reads::has_next(std::deque<Read>& reads) {
  for (; !reads.empty(); reads.pop_front()) {
    const Read& first = reads.front();
    if (context_.io.now_ns() - first.began_ns > kWaitNsMax) refuse(*first.call, Errc::kOverloaded);
    if (first.call->is_open()) return true;
  }
  return false;
}

void Reads::start_long(Read read) {
  is_working_ = true;
  std::string response(net::kPrefixBytes, '\0');
  context_.append_header(response, read.view->revision());
  const std::lock_guard lock(mutex_);
  next_.emplace(std::move(read), std::move(response));
  changed_.notify_one();
}

/// It only passes the call on: that belongs to the thread of the clients.
void Reads::work(const std::stop_token& stop) {
  ::pthread_setname_np(::pthread_self(), "etcd-ranges");
  for (;;) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait(lock, stop, [this] { return next_.has_value(); })) return;
    LongRead job = *std::exchange(next_, std::nullopt);
    lock.unlock();
    if (job.read.leases) append_lease_list(job.response, *std::exchange(job.read.leases, nullptr));
    const Status status =
        job.read.method == Method::kLeaseLeases
            ? Status::kOk
            : run_long(job.read.method, *job.read.view, job.read.message, job.response);
    job.read.view = nullptr;
    context_.mailbox.post([this, status, done = std::move(job)]() mutable {
      is_working_ = false;
      context_.counters.reads.add(context_.io.now_ns() - done.read.began_ns);
      if (status != Status::kOk) return refuse(*done.read.call, status);
      done.read.call->send_prefixed(std::move(done.response));
      done.read.call->finish();
    });
  }
}

}  // namespace sluice::etcd::server
