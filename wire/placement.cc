#include "wire/placement.h"

#include <concepts>
#include <type_traits>
#include <utility>

#include "wire/config_record.h"

namespace sluice {
namespace {

constexpr std::size_t kListedNodesMax = 80;
constexpr std::size_t kListedRecordsMax = 1u << 16;
/// No term or index gets this far, and sums of smaller ones do not overflow.
constexpr std::uint64_t kListedPositionMax = std::uint64_t{1} << 62;

/// This order is the format. New fields go to the end.
template <class Record, class Visit>
void visit_fields(Record& of, Visit& visit) {
  const auto each = [&](auto&... fields) { (visit(fields), ...); };
  if constexpr (std::same_as<const Record, const GroupReport>) {
    each(of.group, of.stamp.term, of.stamp.index, of.leader, of.voters, of.outgoing, of.learners,
         of.wish, of.pinned, of.revision, of.move, of.waits_for, of.bytes_left, of.lagging,
         of.size_bytes, of.first_index, of.commit_index, of.data_index, of.trimmed_index,
         of.trimmed_count, of.data_count, of.retention.bytes, of.retention.age_ns, of.compacted,
         of.copied);
    visit(of.owner);
  } else if constexpr (std::same_as<const Record, const CopyState>) {
    each(of.group, of.term, of.is_held, of.is_new, of.is_lost, of.end.term, of.end.index, of.voters,
         of.outgoing, of.committed.term, of.committed.index, of.term_starts);
  } else {
    each(of.group, of.based_on.term, of.based_on.index, of.voters, of.pinned);
  }
}

struct FieldWriter {
  void put(std::uint64_t number) {
    for (; number >= 0x80; number >>= 7) out.push_back(static_cast<std::uint8_t>(number | 0x80));
    out.push_back(static_cast<std::uint8_t>(number));
  }
  template <class T>
  void operator()(const T& field) {
    if constexpr (std::is_class_v<T>) {
      put(field.value());
    } else {
      put(static_cast<std::uint64_t>(field));
    }
  }
  void operator()(const std::vector<NodeId>& nodes) {
    put(nodes.size());
    for (const NodeId node : nodes) put(node.value());
  }
  void operator()(const std::vector<LogStamp>& stamps) {
    put(stamps.size());
    for (const auto& [term, index] : stamps) put(term.value()), put(index.value());
  }
  void operator()(const GroupOwner& owner) {
    if (owner == GroupOwner{}) return;
    put(std::to_underlying(owner.kind));
    put(owner.partition);
    for (const std::string* const text : {&owner.name, &owner.topic}) {
      put(text->size());
      out.insert(out.end(), text->begin(), text->end());
    }
    put(owner.copies_min);
  }

  std::vector<std::uint8_t>& out;
};

/// After a failure it reads zeros.
struct FieldReader {
  std::uint64_t take(std::uint64_t most = ~std::uint64_t{0}) {
    std::uint64_t number = 0;
    for (unsigned shift = 0; shift < 64 && !rest.empty() && !has_failed; shift += 7) {
      const std::uint8_t byte = rest.front();
      rest = rest.subspan(1);
      number |= std::uint64_t{byte & 0x7Fu} << shift;
      if (number > most) break;
      if (byte < 0x80) return number;
    }
    has_failed = true;
    return 0;
  }
  void operator()(std::uint64_t& field) { field = take(); }
  void operator()(bool& field) { field = take(1) != 0; }
  void operator()(MoveState& field) { field = static_cast<MoveState>(take(0xFF)); }
  void operator()(GroupId& field) {
    field = GroupId(static_cast<std::uint32_t>(take(kGroupNumbersMax - 1)));
  }
  void operator()(NodeId& field) { field = NodeId(static_cast<std::uint32_t>(take(0xFFFF'FFFF))); }
  template <class Tag>
  void operator()(Position<Tag>& field) {
    field = Position<Tag>(take(kListedPositionMax));
  }
  void operator()(std::vector<NodeId>& nodes) {
    nodes.resize(take(kListedNodesMax));
    for (NodeId& node : nodes) (*this)(node);
  }
  void operator()(std::vector<LogStamp>& stamps) {
    stamps.resize(take(CopyState::kTermStartsMax));
    for (auto& [term, index] : stamps) (*this)(term), (*this)(index);
  }
  /// A record without an owner ends before it.
  void operator()(GroupOwner& owner) {
    if (rest.empty()) return;
    owner.kind = static_cast<GroupOwner::Kind>(take(0xFF));
    owner.partition = static_cast<std::uint32_t>(take(0xFFFF'FFFF));
    for (std::string* const text : {&owner.name, &owner.topic}) {
      const std::size_t size = take(GroupOwner::kTextBytesMax);
      has_failed |= size > rest.size();
      if (has_failed) return;
      text->assign(reinterpret_cast<const char*>(rest.data()), size);
      rest = rest.subspan(size);
    }
    has_failed = !has_valid_texts(owner);
    if (!rest.empty()) owner.copies_min = static_cast<std::uint8_t>(take(0xFF));
  }

  std::span<const std::uint8_t> rest;
  bool has_failed = false;
};

}  // namespace

template <class Record>
void append_record(std::vector<std::uint8_t>& list, const Record& record) {
  std::vector<std::uint8_t> fields;
  FieldWriter writer{fields};
  visit_fields(record, writer);
  FieldWriter{list}.put(fields.size());
  list.insert(list.end(), fields.begin(), fields.end());
}

template <class Record>
Result<std::vector<Record>> decode_records(std::span<const std::uint8_t> list) {
  std::vector<Record> records;
  for (FieldReader all{list}; !all.rest.empty();) {
    const std::uint64_t size = all.take();
    if (size > all.rest.size() || records.size() == kListedRecordsMax)
      return fail(Errc::kBadContent);
    FieldReader fields{std::exchange(all.rest, all.rest.subspan(size)).first(size)};
    visit_fields(records.emplace_back(), fields);
    if (fields.has_failed) return fail(Errc::kBadContent);
  }
  return records;
}

template void append_record(std::vector<std::uint8_t>&, const GroupReport&);
template void append_record(std::vector<std::uint8_t>&, const CopyState&);
template void append_record(std::vector<std::uint8_t>&, const MoveOrder&);
template Result<std::vector<GroupReport>> decode_records(std::span<const std::uint8_t>);
template Result<std::vector<CopyState>> decode_records(std::span<const std::uint8_t>);
template Result<std::vector<MoveOrder>> decode_records(std::span<const std::uint8_t>);

}  // namespace sluice
