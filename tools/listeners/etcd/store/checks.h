// The checks of a request that need no store. The store repeats them for each command.
#pragma once

#include <cstddef>
#include <string_view>

#include "tools/listeners/etcd/proto/rpc.pb.h"
#include "tools/listeners/etcd/store/status.h"

namespace sluice::etcd {

/// These are etcd's defaults. All replicas must agree on them.
inline constexpr std::size_t kRequestBytesMax = 1536 << 10;
/// A step of an import wraps a key and value that may have filled a whole request.
inline constexpr std::size_t kImportStepBytesMax = kRequestBytesMax + 1024;
inline constexpr int kTxnOpsMax = 128;  // a nested transaction has what its parents leave
/// etcd has no limit for the operations and comparisons of all depths together.
inline constexpr int kTxnPartsMax = 8192;

/// Returns kRequestTooLarge, kMalformed or kOk. The message is cleared first, so it can be reused.
[[nodiscard]] Status parse(std::string_view bytes, google::protobuf::MessageLite& message);
/// Also returns kTooManyOps for a transaction that is too deep or too long to be worth parsing.
[[nodiscard]] Status parse(std::string_view bytes, etcdserverpb::TxnRequest& message);

[[nodiscard]] Status check(const etcdserverpb::RangeRequest& request);
[[nodiscard]] Status check(const etcdserverpb::PutRequest& request);
[[nodiscard]] Status check(const etcdserverpb::DeleteRangeRequest& request);
[[nodiscard]] Status check(const etcdserverpb::TxnRequest& request);

/// Returns true if no branch writes, at any depth. View::txn() can answer it.
[[nodiscard]] bool is_read_only(const etcdserverpb::TxnRequest& request);
/// Returns true if it has operations, and all of them are serializable ranges.
[[nodiscard]] bool is_serializable(const etcdserverpb::TxnRequest& request);

/// Returns true for the commands that lead out of a full disk, or keep the store and its leases
/// alive meanwhile. `bytes` is an encoded Command.
[[nodiscard]] bool may_use_reserve(std::string_view bytes);

}  // namespace sluice::etcd
