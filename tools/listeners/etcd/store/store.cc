#include "tools/listeners/etcd/store/store.h"

#include <cstring>

#include "tools/listeners/etcd/store/applier.h"

namespace sluice::etcd {
namespace {

/// A log's id is "GROUP/FOUNDING/CLUSTER". A node of a cluster that ran version 0.2.0 may not know
/// the founding, and has 0 there.
bool is_same_log(std::string_view a, std::string_view b) {
  if (a == b) return true;
  const auto founding_of = [](std::string_view id) {
    id.remove_prefix(id.find('/') + 1);
    return id.substr(0, id.find('/'));
  };
  const auto cluster_of = [](std::string_view id) {
    return id.substr(id.find('/', id.find('/') + 1) + 1);
  };
  return (founding_of(a) == "0" || founding_of(b) == "0") && cluster_of(a) == cluster_of(b);
}

}  // namespace

Store::Store(std::uint32_t node)
    : node_(node), keyspace_(std::make_unique<Keyspace>()), scratch_(std::make_unique<Scratch>()) {}

Store::~Store() = default;

const View& Store::view() const { return keyspace_->view(); }
std::int64_t Store::key_count() const { return view().keys.count(KeyRange::all(), revision()); }
const Leases& Store::leases() const { return keyspace_->leases(); }
std::uint64_t Store::size_bytes() const { return keyspace_->size_bytes(); }
bool Store::sweep() { return keyspace_->sweep(); }
bool Store::can_sweep() const { return keyspace_->can_sweep(); }

bool Store::is_adopted(std::string_view log_id, std::uint64_t recoveries) const {
  return !log_id_.empty() && is_same_log(log_id_, log_id) && facts_.recoveries >= recoveries;
}

void Store::apply(const LogEntry& entry, std::string& reply, std::size_t reply_bytes_max) {
  if (facts_.term != entry.term.value()) {
    facts_.term = entry.term.value();
    facts_.term_began_index = entry.index.value();
    facts_.term_began_ns = entry.time_ns;
  }
  reply.assign(kReplyHeaderBytes, '\0');
  const auto command = entry.records == 0 ? Command::decode(entry.text()) : std::nullopt;
  const Status status =
      command ? Applier(*this, entry, *command, reply, reply_bytes_max).run() : Status::kMalformed;
  if (status != Status::kOk) reply.resize(kReplyHeaderBytes);
  reply[0] = static_cast<char>(status);
  const Revision now = revision();
  std::memcpy(reply.data() + 1, &now, sizeof now);
}

void Store::clear() {
  keyspace_ = std::make_unique<Keyspace>();
  facts_ = {};
  log_id_.clear();
  members_.clear();
  promises_.clear();
}

}  // namespace sluice::etcd
