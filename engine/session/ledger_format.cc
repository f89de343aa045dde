// Records and checkpoints as bytes (offsets.fbs).
#include <algorithm>
#include <functional>

#include "engine/session/ledger.h"
#include "engine/session/offsets_generated.h"

namespace sluice::session {
namespace {

using flatbuffers::FlatBufferBuilder;
using flatbuffers::Vector;

static_assert(static_cast<int>(Record::Kind::kStopOlder) == static_cast<int>(stored::Kind::MAX));

flatbuffers::Offset<Vector<std::uint8_t>> put(FlatBufferBuilder& out, const std::string& text) {
  if (text.empty()) return {};
  return out.CreateVector(reinterpret_cast<const std::uint8_t*>(text.data()), text.size());
}

flatbuffers::Offset<Vector<std::uint32_t>> put(FlatBufferBuilder& out,
                                               const std::vector<GroupId>& logs) {
  if (logs.empty()) return {};
  std::vector<std::uint32_t> numbers(logs.size());
  std::ranges::transform(logs, numbers.begin(), &GroupId::value);
  return out.CreateVector(numbers);
}

std::string text_of(const Vector<std::uint8_t>* bytes) {
  if (bytes == nullptr) return {};
  return {reinterpret_cast<const char*>(bytes->data()), bytes->size()};
}

std::string process_of(const Vector<std::uint8_t>* bytes) {
  return text_of(bytes).substr(0, kProcessBytesMax);
}

std::vector<GroupId> logs_of(const Vector<std::uint32_t>* numbers) {
  std::vector<GroupId> logs;
  if (numbers == nullptr) return logs;
  for (const std::uint32_t number : *numbers) logs.emplace_back(number);
  return logs;
}

stored::EntryId stored_id(const EntryId& id) {
  return {id.index.value(), id.term.value(), id.time_ns};
}

EntryId id_of(const stored::EntryId* id) {
  if (id == nullptr || id->index() == 0) return {};
  return {Index(id->index()), Term(id->term()), id->time_ns()};
}

bool ascends(const std::vector<GroupId>& logs) {
  return std::ranges::adjacent_find(logs, std::greater_equal<>()) == logs.end();
}

std::string finished(const FlatBufferBuilder& out) {
  return {reinterpret_cast<const char*>(out.GetBufferPointer()), out.GetSize()};
}

/// An entry has no alignment, so the table is read from a copy. Returns nullptr if it is invalid.
template <class Table>
const Table* verified(std::span<const std::byte> bytes, std::vector<std::uint64_t>& copy) {
  copy.resize(bytes.size() / 8 + 1);
  std::ranges::copy(bytes, reinterpret_cast<std::byte*>(copy.data()));
  flatbuffers::Verifier verifier(reinterpret_cast<const std::uint8_t*>(copy.data()), bytes.size());
  return verifier.VerifyBuffer<Table>(nullptr) ? flatbuffers::GetRoot<Table>(copy.data()) : nullptr;
}

/// Returns false if an invariant of Team is broken, or if `items` passes its bound.
bool read_team(const stored::Team& from, Team& team, std::size_t& items) {
  if (from.members() == nullptr || from.places() == nullptr) return false;
  team.active_ns = from.active_ns();
  team.forget_after_ms = from.forget_after_ms();
  items += from.places()->size();
  if (from.places()->size() == 0 || items > Ledger::kItemsMax) return false;
  for (const stored::Place* place : *from.places()) {
    team.places[GroupId(place->log())] = {place->owner(), place->token(), Index(place->next()),
                                          id_of(place->entry())};
  }
  for (const stored::Member* member : *from.members()) {
    const std::vector<GroupId> logs = logs_of(member->logs());
    items += logs.size();
    if (member->id() == 0 || logs.empty() || !ascends(logs) || items > Ledger::kItemsMax ||
        !std::ranges::all_of(logs, [&](GroupId log) { return team.places.contains(log); })) {
      return false;
    }
    team.members[member->id()] = {logs,
                                  member->alone(),
                                  member->lease_ms(),
                                  Index(member->seen()),
                                  member->seen_ns(),
                                  process_of(member->process())};
  }
  return std::ranges::all_of(team.places, [&](const auto& each) {
    const auto& [log, place] = each;
    if (place.owner == 0) return place.token == 0;
    const auto owner = team.members.find(place.owner);
    return place.token != 0 && owner != team.members.end() && owner->second.wants(log);
  });
}

}  // namespace

std::string Record::encode() const {
  FlatBufferBuilder out(256);
  const auto name_at = put(out, name);
  const auto logs_at = put(out, logs);
  const auto bytes_at = put(out, bytes);
  const auto process_at = put(out, process);
  const stored::EntryId named = stored_id(entry);
  stored::FinishRecordBuffer(
      out, stored::CreateRecord(out, static_cast<stored::Kind>(kind), id, name_at, member, logs_at,
                                alone, lease_ms, other, token, index.value(), part, parts, bytes_at,
                                entry.is_known() ? &named : nullptr, process_at, forget_after_ms));
  return finished(out);
}

Result<Record> Record::decode(std::span<const std::byte> bytes) {
  if (bytes.size() < 8 || !stored::RecordBufferHasIdentifier(bytes.data())) {
    return fail(Errc::kBadMagic);
  }
  std::vector<std::uint64_t> copy;
  const auto* const from = verified<stored::Record>(bytes, copy);
  if (from == nullptr || from->kind() == stored::Kind::None) return fail(Errc::kBadContent);
  if (from->kind() > stored::Kind::MAX) return fail(Errc::kBadVersion);
  Record record{.kind = static_cast<Kind>(from->kind()),
                .id = from->id(),
                .name = text_of(from->name()),
                .member = from->member(),
                .logs = logs_of(from->logs()),
                .alone = from->alone(),
                .lease_ms = from->lease_ms(),
                .other = from->other(),
                .token = from->token(),
                .index = Index(from->index()),
                .part = from->part(),
                .parts = from->parts(),
                .bytes = text_of(from->bytes()),
                .entry = id_of(from->entry()),
                .process = process_of(from->process()),
                .forget_after_ms = from->forget_after_ms()};
  if (record.name.size() > kNameBytesMax || !ascends(record.logs)) return fail(Errc::kBadContent);
  return record;
}

std::string Ledger::encode() const {
  FlatBufferBuilder out;
  std::vector<flatbuffers::Offset<stored::Team>> all;
  for (const auto& [name, each] : teams_) {
    std::vector<flatbuffers::Offset<stored::Member>> members;
    for (const auto& [id, member] : each.members) {
      const auto process_at = put(out, member.process);
      members.push_back(stored::CreateMember(out, id, put(out, member.logs), member.alone,
                                             member.lease_ms, member.seen.value(), member.seen_ns,
                                             process_at));
    }
    std::vector<flatbuffers::Offset<stored::Place>> places;
    for (const auto& [log, place] : each.places) {
      const stored::EntryId named = stored_id(place.entry);
      places.push_back(stored::CreatePlace(out, log.value(), place.owner, place.token,
                                           place.next.value(),
                                           place.entry.is_known() ? &named : nullptr));
    }
    const auto name_at = put(out, name);
    const auto members_at = out.CreateVector(members);
    all.push_back(stored::CreateTeam(out, name_at, members_at, out.CreateVector(places),
                                     each.active_ns, each.forget_after_ms));
  }
  out.Finish(stored::CreateCheckpoint(out, out.CreateVector(all), dropped_items_));
  return finished(out);
}

Result<Ledger> Ledger::decode(std::span<const std::byte> bytes) {
  std::vector<std::uint64_t> copy;
  const auto* const from = verified<stored::Checkpoint>(bytes, copy);
  if (from == nullptr || from->teams() == nullptr) return fail(Errc::kBadContent);
  Ledger ledger;
  ledger.dropped_items_ = from->dropped_items();
  std::size_t count = 0;
  for (const stored::Team* each : *from->teams()) {
    const std::string name = text_of(each->name());
    if (name.size() > kNameBytesMax || !read_team(*each, ledger.teams_[name], count)) {
      return fail(Errc::kBadContent);
    }
  }
  for (const auto& [name, each] : ledger.teams_) ledger.items_ += items_of(each);
  return ledger;
}

}  // namespace sluice::session
