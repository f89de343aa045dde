// The replicated state: keys with their history, leases, the quota and the members' addresses.
// It does no IO and reads no clock. One thread uses it; View and History can go to others.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/replica/state_machine.h"
#include "tools/listeners/etcd/proto/rpc.pb.h"
#include "tools/listeners/etcd/store/command.h"
#include "tools/listeners/etcd/store/leases.h"
#include "tools/listeners/etcd/store/limits.h"
#include "tools/listeners/etcd/store/view.h"

namespace sluice::etcd {

inline constexpr std::uint64_t kQuotaBytesDefault = std::uint64_t{2} << 30;

class Keyspace;

class Store {
 public:
  /// `node` is compared with Command::origin.
  explicit Store(std::uint32_t node = 0);
  ~Store();

  [[nodiscard]] const View& view() const;
  [[nodiscard]] const History& history() const { return view().history; }
  [[nodiscard]] Revision revision() const { return view().revision(); }
  [[nodiscard]] std::int64_t key_count() const;
  [[nodiscard]] const Leases& leases() const;

  /// Returns the cost of all records that reads can reach, and of the leases.
  [[nodiscard]] std::uint64_t size_bytes() const;
  [[nodiscard]] std::uint64_t quota_bytes() const { return facts_.quota_bytes; }
  [[nodiscard]] RequestLimits limits() const { return facts_.limits; }
  /// The alarm NOSPACE: true from a refused write until a compaction or a higher quota leaves a
  /// twentieth free. Writes that fit are taken meanwhile.
  [[nodiscard]] bool is_full() const { return facts_.is_full; }

  /// Returns the last announcement of each node. Nodes that have left the cluster stay in it.
  using Members = std::map<std::uint64_t, etcdserverpb::Member>;
  [[nodiscard]] const Members& members() const { return members_; }
  [[nodiscard]] bool is_importing() const { return facts_.is_importing; }
  /// Returns true if a leader of this log has adopted the store since the last recovery.
  [[nodiscard]] bool is_adopted(std::string_view log_id, std::uint64_t recoveries) const;
  /// Returns true if the adoption by another log, or after a recovery, raises the revision.
  [[nodiscard]] bool jumps_when_adopted() const { return !log_id_.empty() && !facts_.is_importing; }
  /// Returns true if that takes the short clock of revisions.h by default.
  [[nodiscard]] bool has_short_revisions() const { return facts_.has_short_revisions; }
  /// Returns the term of the last command.
  [[nodiscard]] std::uint64_t term() const { return facts_.term; }

  /// Applies any bytes, and replaces the content of `reply`.
  /// If keys and values would make it larger than `reply_bytes_max`, it is kResponseTooLarge. With
  /// kNoReply they are left out. The state never depends on the limit.
  void apply(const LogEntry& entry, std::string& reply,
             std::size_t reply_bytes_max = kResponseBytesMax);
  /// Returns the grants, renewals and answers of TimeToLive since the last call.
  [[nodiscard]] std::vector<LeasePromise> take_promises() { return std::exchange(promises_, {}); }
  /// Frees a small part of the compacted records. Returns false if there was none.
  bool sweep();
  [[nodiscard]] bool can_sweep() const;

  [[nodiscard]] std::unique_ptr<Snapshot> freeze();
  /// Throws std::runtime_error if the bytes are no snapshot. The store is then empty.
  void restore(SnapshotReader& reader);
  void clear();

  /// The numbers of the replicated state, beside those of the keys and leases.
  struct Facts {
    std::uint64_t quota_bytes = kQuotaBytesDefault;
    std::uint64_t exempt_bytes = 0;  // of puts above the quota since the last compaction
    std::uint64_t recoveries = 0;
    std::uint64_t term = 0;
    std::uint64_t term_began_index = 0;  // of the term's first command
    std::uint64_t term_began_ns = 0;
    std::uint64_t import_id = 0;
    std::uint64_t import_sequence = 0;  // of the last step
    bool is_importing = false;
    bool is_full = false;
    RequestLimits limits{};
    bool has_short_revisions = false;
  };

 private:
  class Applier;
  struct Scratch;  // requests whose memory is reused

  std::uint32_t node_;
  std::unique_ptr<Keyspace> keyspace_;
  Facts facts_;
  std::string log_id_;
  Members members_;
  std::vector<LeasePromise> promises_;
  std::unique_ptr<Scratch> scratch_;
};

}  // namespace sluice::etcd
