#include "tools/listeners/etcd/store/keyspace.h"

#include <algorithm>
#include <utility>

namespace sluice::etcd {

Keyspace::~Keyspace() {
  writer_.at_end([keys = std::move(view_.keys)] {
    keys.scan(KeyRange::all(), [](const Record& newest) {
      Record::Free()(&newest);
      return true;
    });
  });
}

Record& Keyspace::load(Record::Owner owner) {
  Record& record = *owner.release();
  record.previous = view_.keys.put(record);
  if (record.previous != nullptr) leases_.detach(*record.previous);
  leases_.attach(record);
  added_bytes_ += record.cost_bytes();
  return record;
}

Record& Keyspace::change(Record::Owner owner) {
  if (!std::exchange(is_revision_open_, true)) writer_.set_revision(view_.revision() + 1);
  owner->mod_revision = view_.revision();
  Record& record = load(std::move(owner));
  writer_.append(record);
  return record;
}

const Record& Keyspace::put(std::string_view key, std::string_view value, LeaseId lease) {
  Record::Owner owner = Record::make(key, value);
  owner->version = 1;
  owner->lease = lease;
  // No other thread has the record yet, so it can be completed after the one search of the index.
  Record& record = change(std::move(owner));
  const Record* const replaced = record.replaced();
  record.create_revision = replaced != nullptr ? replaced->create_revision : record.mod_revision;
  if (replaced != nullptr) record.version = replaced->version + 1;
  return record;
}

void Keyspace::erase(std::string_view key) { change(Record::make(key, {})); }

void Keyspace::revoke(LeaseId id) {
  for (const Record* record : leases_.keys_of(id)) erase(record->key());
  leases_.erase(id);
  end_revision();
}

/// The events of `revision` stay for watches, with their previous values. The quota does not count
/// those: a full store must recover if all keys are deleted, and that revision is compacted.
void Keyspace::compact(Revision revision) {
  compacted_bytes_ = writer_.obsolete_bytes(revision);
  view_.compact_revision = revision;
  writer_.set_first_revision(std::max<Revision>(revision, 1));
}

void Keyspace::jump_to(Revision revision) {
  writer_.set_revision(revision);
  compact(revision);
}

void Keyspace::drop_history() {
  compact(view_.revision());
  writer_.set_first_revision(view_.revision() + 1);
}

bool Keyspace::sweep() {
  if (!writer_.can_sweep()) return false;
  writer_.sweep([this](const Record& deletion) {
    if (view_.keys.find(deletion.key()) != &deletion) return false;
    view_.keys.erase(deletion);
    return true;
  });
  return true;
}

void Keyspace::begin_load(Revision revision, Revision compact_revision, Revision first_revision) {
  writer_.set_revision(revision);
  writer_.set_first_revision(first_revision);
  view_.compact_revision = compact_revision;
}

void Keyspace::end_load(const std::vector<Record*>& events) {
  for (Record* event : events) writer_.append(*event);
  compacted_bytes_ = writer_.obsolete_bytes(view_.compact_revision);
}

}  // namespace sluice::etcd
