// The snapshot of a Store. Numbers have 8 bytes, little endian. A text is its size and its bytes.
//
//   format (1 to 3), from 2 on the RequestLimits (4 bytes each), the other Facts, the log's id
//   the number of members, and each as a text (etcdserverpb.Member)
//   revision, compact revision, first revision of the history
//   the number of leases, and each as a Lease
//   the number of events
//   until the end, by key and then from old to new: a RecordHead, the key, the value
//
// Equal states have equal bytes, so the bytes are also the digest.
#include <array>
#include <cstdint>
#include <stdexcept>
#include <type_traits>
#include <vector>

#include "tools/listeners/etcd/store/keyspace.h"
#include "tools/listeners/etcd/store/store.h"

namespace sluice::etcd {
namespace {

/// A store with the default limits has the first format, which version 0.3.0 reads.
constexpr std::uint64_t kSnapshotFormat = 1, kFormatWithLimits = 2;
/// This format stands for Facts::has_short_revisions. Version 0.4.0 refuses it.
constexpr std::uint64_t kFormatWithShortRevisions = 3;

struct RecordHead {
  Revision mod_revision;
  Revision create_revision;
  std::int64_t version;
  LeaseId lease;
  std::uint64_t event_number;  // from 1; 0: the record is older than the history
  std::uint32_t key_bytes;
  std::uint32_t value_bytes;
};
static_assert(sizeof(RecordHead) == 48 && sizeof(Lease) == 32 && sizeof(RequestLimits) == 8);

/// Calls `visit` with each field of a Store::Facts, except those that decide the format.
void for_each_fact(auto& facts, auto visit) {
  for (auto* number :
       {&facts.quota_bytes, &facts.exempt_bytes, &facts.recoveries, &facts.term,
        &facts.term_began_index, &facts.term_began_ns, &facts.import_id, &facts.import_sequence})
    visit(*number);
  visit(facts.is_importing);
  visit(facts.is_full);
}

class SnapshotOutput {
 public:
  explicit SnapshotOutput(SnapshotWriter& writer) : writer_(writer) {}

  void add_bytes(std::string_view bytes) {
    buffer_ += bytes;
    if (buffer_.size() >= 64 << 10) flush();
  }
  void add(const auto& plain) { add_bytes({reinterpret_cast<const char*>(&plain), sizeof plain}); }
  void add_text(std::string_view text) {
    add(std::uint64_t{text.size()});
    add_bytes(text);
  }
  void flush() {
    writer_.write(std::as_bytes(std::span(buffer_)));
    writer_.add_to_digest(buffer_);
    buffer_.clear();
  }

 private:
  SnapshotWriter& writer_;
  std::string buffer_;
};

/// Writes the versions of each key. Each step to an older version is a cache miss, so it follows
/// several keys side by side: their misses then overlap.
class RecordWriter {
 public:
  RecordWriter(const View& view, SnapshotOutput& out)
      : view_(view),
        out_(out),
        first_revision_(view.history.first_revision()),
        first_(view.history.find(first_revision_)) {}

  void run() {
    out_.add(view_.history.end() - first_);
    view_.keys.scan(KeyRange::all(), [this](const Record& newest) {
      prefetch(&newest);
      Key& key = keys_[unfinished_.size()];
      key.next = &newest;
      unfinished_.push_back(&key);
      if (unfinished_.size() == keys_.size()) write_keys();
      return true;
    });
    write_keys();
  }

 private:
  struct Key {
    const Record* next = nullptr;
    std::vector<const Record*> versions;  // from new to old
  };

  /// It does not read the record's size, because that would wait for the memory.
  static void prefetch(const Record* record) {
    for (std::uintptr_t at = 0; at < 384; at += 64)
      __builtin_prefetch(
          reinterpret_cast<const void*>(reinterpret_cast<std::uintptr_t>(record) + at));
  }

  /// Returns false after the oldest version.
  bool take_next(Key& key) const {
    const Record& record = *key.next;
    const bool is_event = record.mod_revision >= first_revision_;
    if (is_event || !record.is_deletion()) key.versions.push_back(&record);
    key.next = is_event ? record.previous : nullptr;
    __builtin_prefetch(key.next);
    return key.next != nullptr;
  }

  void write_keys() {
    constexpr std::size_t kAhead = 8;
    while (!unfinished_.empty())
      std::erase_if(unfinished_, [this](Key* key) { return !take_next(*key); });
    for (Key& key : keys_) {
      for (auto& left = key.versions; !left.empty(); left.pop_back()) {
        if (left.size() >= kAhead) prefetch(left[left.size() - kAhead]);
        write(*left.back());
      }
    }
  }

  void write(const Record& record) {
    out_.add(RecordHead{record.mod_revision, record.create_revision, record.version, record.lease,
                        record.mod_revision >= first_revision_ ? record.position - first_ + 1 : 0,
                        record.key_bytes, record.value_bytes});
    out_.add_bytes({record.key().data(), std::size_t{record.key_bytes} + record.value_bytes});
  }

  const View& view_;
  SnapshotOutput& out_;
  const Revision first_revision_;
  const History::Position first_;
  std::array<Key, 32> keys_;
  std::vector<Key*> unfinished_;
};

void expect_sound(bool condition, const char* part) {
  if (!condition) throw std::runtime_error(std::string("the store's snapshot has bad ") + part);
}

class SnapshotInput {
 public:
  explicit SnapshotInput(SnapshotReader& reader) : reader_(reader) {}

  [[nodiscard]] std::uint64_t left_bytes() const { return reader_.remaining_bytes(); }
  void fill(void* into, std::size_t size) {
    expect_sound(reader_.read({static_cast<std::byte*>(into), size}) == size, "length");
  }
  template <class Plain = std::uint64_t>
  [[nodiscard]] Plain take() {
    Plain plain;
    fill(&plain, sizeof plain);
    return plain;
  }
  [[nodiscard]] std::string take_text() {
    const std::uint64_t size = take();
    expect_sound(size <= left_bytes(), "length");
    std::string text(size, '\0');
    fill(text.data(), size);
    return text;
  }

 private:
  SnapshotReader& reader_;
};

/// Reads the records, and checks everything that the Keyspace relies on before it gets any of them.
class RecordLoader {
 public:
  RecordLoader(SnapshotInput& in, Keyspace& keyspace) : in_(in), keyspace_(keyspace) {}

  void run() {
    const std::uint64_t event_count = in_.take();
    expect_sound(event_count <= in_.left_bytes() / sizeof(RecordHead), "length");
    events_.resize(event_count);
    while (in_.left_bytes() > 0) read_record();
    if (!records_.empty()) check_newest(*records_.back());
    Revision revision = 0;
    for (const Record* event : events_) {
      expect_sound(event != nullptr && event->mod_revision >= revision, "events");
      revision = event->mod_revision;
    }
    for (Record::Owner& record : records_) keyspace_.load(std::move(record));
    keyspace_.end_load(events_);
  }

 private:
  void read_record() {
    const auto head = in_.take<RecordHead>();
    const std::uint64_t size = std::uint64_t{head.key_bytes} + head.value_bytes;
    expect_sound(head.key_bytes > 0 && size <= in_.left_bytes(), "length");
    Record::Owner record = Record::allocate(head.key_bytes, head.value_bytes);
    in_.fill(record->data(), size);
    record->mod_revision = head.mod_revision;
    record->create_revision = head.create_revision;
    record->version = head.version;
    record->lease = head.lease;
    record->position = head.event_number;
    check_record(*record);
    if (head.event_number != 0) events_[head.event_number - 1] = record.get();
    records_.push_back(std::move(record));
  }

  void check_record(const Record& record) const {
    const History& history = keyspace_.view().history;
    const std::uint64_t event_number = record.position;
    expect_sound(record.mod_revision >= 1 && record.mod_revision <= history.revision() &&
                     record.version >= 0 && record.version <= kRevisionMax,
                 "revisions");
    expect_sound((event_number != 0) == (record.mod_revision >= history.first_revision()) &&
                     event_number <= events_.size() &&
                     (event_number == 0 || events_[event_number - 1] == nullptr),
                 "events");
    const Record* const before = records_.empty() ? nullptr : records_.back().get();
    const bool is_same_key = before != nullptr && before->key() == record.key();
    if (is_same_key) {
      expect_sound(event_number > before->position, "events");
    } else if (before != nullptr) {
      expect_sound(before->key() < record.key(), "keys");
      check_newest(*before);
    }
    if (record.is_deletion())
      expect_sound(is_same_key && !before->is_deletion() && record.lease == 0, "deletions");
  }

  void check_newest(const Record& record) const {
    expect_sound(record.lease == 0 || keyspace_.leases().find(record.lease) != nullptr, "leases");
  }

  SnapshotInput& in_;
  Keyspace& keyspace_;
  std::vector<Record::Owner> records_;
  std::vector<Record*> events_;
};

std::unique_ptr<Keyspace> read_keyspace(SnapshotInput& in) {
  auto keyspace = std::make_unique<Keyspace>();
  const auto revision = in.take<Revision>();
  const auto compact_revision = in.take<Revision>();
  const auto first_revision = in.take<Revision>();
  expect_sound(revision >= 1 && revision <= kRevisionMax && compact_revision >= -1 &&
                   compact_revision <= revision && first_revision >= 1 &&
                   first_revision >= compact_revision &&
                   first_revision <= std::max<Revision>(compact_revision + 1, 1),
               "revisions");
  keyspace->begin_load(revision, compact_revision, first_revision);
  for (std::uint64_t count = in.take(); count > 0; --count) {
    const auto lease = in.take<Lease>();
    expect_sound(lease.id != 0 && lease.ttl_s >= 1 && lease.ttl_s <= kLeaseTtlSecondsMax, "leases");
    keyspace->put_lease(lease);
  }
  RecordLoader(in, *keyspace).run();
  return keyspace;
}

}  // namespace

std::unique_ptr<Snapshot> Store::freeze() {
  return Snapshot::of([facts = facts_, log_id = log_id_, members = members_, frozen = view(),
                       lease_count = std::uint64_t{leases().size()},
                       buckets = leases().freeze()](SnapshotWriter& writer) {
    SnapshotOutput out(writer);
    const bool has_limits = facts.limits != RequestLimits();
    const std::uint64_t format = facts.has_short_revisions ? kFormatWithShortRevisions
                                 : has_limits              ? kFormatWithLimits
                                                           : kSnapshotFormat;
    out.add(format);
    if (format != kSnapshotFormat) out.add(facts.limits);
    for_each_fact(facts, [&](std::uint64_t number) { out.add(number); });
    out.add_text(log_id);
    out.add(std::uint64_t{members.size()});
    for (const auto& [id, member] : members) out.add_text(member.SerializeAsString());
    out.add(frozen.revision());
    out.add(frozen.compact_revision);
    out.add(frozen.history.first_revision());
    out.add(lease_count);
    for (const auto& bucket : buckets) {
      for (const auto& [id, lease] : *bucket) out.add(lease);
    }
    RecordWriter(frozen, out).run();
    out.flush();
  });
}

void Store::restore(SnapshotReader& reader) try {
  clear();  // first, so that the old and the new state are not in memory together
  SnapshotInput in(reader);
  const std::uint64_t format = in.take();
  facts_.has_short_revisions = format == kFormatWithShortRevisions;
  if (format == kFormatWithLimits || facts_.has_short_revisions) {
    facts_.limits = in.take<RequestLimits>();
    expect_sound(facts_.limits.is_valid(), "limits");
    expect_sound(facts_.has_short_revisions || facts_.limits != RequestLimits(), "limits");
  } else if (format != kSnapshotFormat) {
    throw std::runtime_error("the snapshot has format " + std::to_string(format) +
                             ", and is not from this version of `sluice etcd` or an older one");
  }
  for_each_fact(facts_, [&]<class Fact>(Fact& fact) { fact = static_cast<Fact>(in.take()); });
  log_id_ = in.take_text();
  for (std::uint64_t count = in.take(); count > 0; --count) {
    etcdserverpb::Member member;
    expect_sound(member.ParseFromString(in.take_text()), "members");
    members_[member.id()] = member;
  }
  keyspace_ = read_keyspace(in);
} catch (...) {
  clear();
  throw;
}

}  // namespace sluice::etcd
