#include "tools/listeners/etcd/store/transaction.h"

#include <algorithm>
#include <compare>
#include <vector>

#include "tools/listeners/etcd/store/encoding.h"

namespace sluice::etcd {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;

bool holds_for(const Compare& compare, const Record& record) {
  std::strong_ordering order = std::strong_ordering::equal;
  switch (compare.target()) {
    case Compare::VERSION:
      order = record.version <=> compare.version();
      break;
    case Compare::CREATE:
      order = record.create_revision <=> compare.create_revision();
      break;
    case Compare::MOD:
      order = record.mod_revision <=> compare.mod_revision();
      break;
    case Compare::VALUE:
      order = record.value() <=> std::string_view(compare.value());
      break;
    case Compare::LEASE:
      order = record.lease <=> compare.lease();
      break;
    default:
      break;
  }
  switch (compare.result()) {
    case Compare::EQUAL:
      return order == 0;
    case Compare::NOT_EQUAL:
      return order != 0;
    case Compare::GREATER:
      return order > 0;
    case Compare::LESS:
      return order < 0;
    default:
      return true;
  }
}

}  // namespace

bool Transaction::holds(const Compare& compare) const {
  struct {
    bool has_key = false;
    bool holds = true;
  } found;
  view_.keys.scan({compare.key(), compare.range_end()}, [&](const Record& record) {
    if (!record.is_deletion()) found = {true, holds_for(compare, record)};
    return found.holds;
  });
  if (found.has_key) return found.holds;
  // A missing key has zeros, but no value.
  return compare.target() != Compare::VALUE && holds_for(compare, Record{});
}

Status Transaction::plan(const etcdserverpb::RangeRequest& request) const {
  if (request.revision() > view_.revision()) return Status::kFutureRevision;
  const bool is_compacted = request.revision() != 0 && request.revision() < view_.compact_revision;
  return is_compacted ? Status::kCompacted : Status::kOk;
}

Status Transaction::plan(const etcdserverpb::PutRequest& request) {
  // With both faults, etcd names the key in a transaction, and the lease outside of one.
  const bool lacks_lease =
      request.lease() != 0 && keyspace_->leases().find(request.lease()) == nullptr;
  if (lacks_lease && succeeded_.empty()) return Status::kLeaseNotFound;
  if (request.ignore_value() || request.ignore_lease()) {
    const Record* const present = view_.get(request.key());
    if (present == nullptr) return Status::kKeyNotFound;
    if (request.ignore_value()) put_bytes_ += present->value_bytes;
  }
  if (lacks_lease) return Status::kLeaseNotFound;
  put_bytes_ += Record::kOverheadBytes + request.key().size() + request.value().size();
  puts_other_key_ |= request.key() != kCompactRevisionKey;
  return Status::kOk;
}

Status Transaction::plan(const RequestOp& operation) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange:
      return plan(operation.request_range());
    case RequestOp::kRequestPut:
      return plan(operation.request_put());
    case RequestOp::kRequestTxn:
      return plan(operation.request_txn());
    default:
      return Status::kOk;
  }
}

Status Transaction::plan(const etcdserverpb::TxnRequest& request) {
  const bool succeeded = std::all_of(request.compare().begin(), request.compare().end(),
                                     [this](const Compare& compare) { return holds(compare); });
  succeeded_.push_back(succeeded);
  for (const RequestOp& operation : succeeded ? request.success() : request.failure()) {
    if (const Status status = plan(operation); status != Status::kOk) return status;
  }
  return Status::kOk;
}

bool Transaction::builds_response(std::size_t more_bytes) {
  if (out_bytes_max_ == kNoReply) return false;
  is_too_large_ |= out_.size() + more_bytes > out_bytes_max_;
  return !is_too_large_;
}

void Transaction::add_key_value(int field, const Record& record) {
  if (builds_response(key_value_field_bytes(record))) append_key_value(out_, field, record);
}

void Transaction::execute(const etcdserverpb::RangeRequest& request) {
  if (builds_response()) is_too_large_ = view_.range(request, out_, out_bytes_max_) != Status::kOk;
}

void Transaction::execute(const etcdserverpb::PutRequest& request) {
  std::string_view value = request.value();
  LeaseId lease = request.lease();
  if (request.ignore_value() || request.ignore_lease()) {
    // check() lets a deletion of an open range precede a put. The put then keeps nothing.
    if (const Record* const present = view_.get(request.key())) {
      if (request.ignore_value()) value = present->value();
      if (request.ignore_lease()) lease = present->lease;
    }
  }
  const Record* const replaced = keyspace_->put(request.key(), value, lease).replaced();
  if (request.prev_kv() && replaced != nullptr) add_key_value(2, *replaced);
}

void Transaction::execute(const etcdserverpb::DeleteRangeRequest& request) {
  std::vector<const Record*> records;
  view_.keys.scan({request.key(), request.range_end()}, [&](const Record& record) {
    if (!record.is_deletion()) records.push_back(&record);
    return true;
  });
  append_number(out_, 2, std::ssize(records));
  for (const Record* record : records) {
    keyspace_->erase(record->key());
    if (request.prev_kv()) add_key_value(3, *record);
  }
}

/// Appends an element of TxnResponse.responses. Its field has the number of the request's field.
void Transaction::execute(const RequestOp& operation) {
  const std::size_t offset = out_.size();
  switch (operation.request_case()) {
    case RequestOp::kRequestRange:
      execute(operation.request_range());
      break;
    case RequestOp::kRequestPut:
      execute(operation.request_put());
      break;
    case RequestOp::kRequestDeleteRange:
      execute(operation.request_delete_range());
      break;
    default:
      execute(operation.request_txn());
      break;
  }
  if (!builds_response()) return out_.resize(offset);
  std::string header;
  if (!operation.has_request_txn()) append_number(header, 3, view_.revision());
  wrap_as_field(header, 0, 1);
  const std::size_t response_bytes = header.size() + out_.size() - offset;
  std::string start;
  append_length(start, operation.request_case(), response_bytes);
  std::string prefix;
  append_length(prefix, 3, start.size() + response_bytes);
  out_.insert(offset, prefix.append(start).append(header));
}

void Transaction::execute(const etcdserverpb::TxnRequest& request) {
  const bool succeeded = succeeded_[executed_++] != 0;
  append_number(out_, 2, succeeded);
  for (const RequestOp& operation : succeeded ? request.success() : request.failure())
    execute(operation);
}

}  // namespace sluice::etcd
