// The calls of sessions and consumers in sluice.h. The type of a result decides how describe() puts
// it into an event.
#include "engine/c/session.h"

#include <limits>
#include <type_traits>

#include "engine/session/binding.h"

using namespace sluice;
using namespace sluice::c;

struct sluice_consumer {
  std::shared_ptr<Queue> queue;
  client::Consumer object;
};

namespace {

using MemberChange = client::MembersOptions::Change;

Codec codec_of(std::uint64_t number) {
  static_assert(Codec{SLUICE_CODEC_LZ4} == Codec::kLz4 && Codec{SLUICE_CODEC_ZSTD} == Codec::kZstd);
  require(number <= SLUICE_CODEC_ZSTD, "this version of libsluice does not know the codec");
  return static_cast<Codec>(number);
}

sluice_offset offset_of(const client::Offset& offset) {
  return {offset.next.value(), offset.token, offset.group.value()};
}
sluice_offset offset_of(GroupId group) { return {0, 0, group.value()}; }

void describe(Event& event, Index index) { set_only_index(event, index.value()); }
void describe(Event& event, GroupId group) { set_only_index(event, group.value()); }
void describe(Event& event, std::size_t bytes) { set_only_index(event, bytes); }
void describe(Event& event, NodeId leader) { set_only_index(event, leader.value()); }
void describe(Event& event, const std::vector<Index>& all) { event.set_indexes(all); }

void describe(Event& event, const client::LastEntry& last) {
  event.index = last.index.value();
  event.term = last.term.value();
}

void describe(Event& event, const client::Batch& batch) {
  event.entry_list.reserve(batch.entries.size());
  for (const client::Entry& entry : batch.entries) {
    add_entry(event.entry_list, entry).sequence = entry.sequence.value();
  }
  event.memory = batch.memory;
  event.entries = event.entry_list.data();
  event.entry_count = event.entry_list.size();
  event.offset = offset_of(batch.offset);
  event.skipped = batch.skipped;
  event.rewound = batch.rewound;
  event.deleted = batch.deleted;
}

void describe(Event& event, const std::vector<std::string>& names) {
  const auto kept = std::make_shared<const std::vector<std::string>>(names);
  client::Batch batch{.entries = {}, .offset = {}, .memory = kept};
  for (const std::string& name : *kept)
    batch.entries.emplace_back().data = std::as_bytes(std::span(name));
  describe(event, batch);
}

void describe(Event& event, const std::vector<client::NamedGroup>& logs) {
  const auto names = std::make_shared<std::string>();
  for (const client::NamedGroup& log : logs) names->append(log.name);
  client::Batch batch{.entries = {}, .offset = {}, .memory = names};
  std::span<const std::byte> rest = std::as_bytes(std::span(*names));
  for (const client::NamedGroup& log : logs) {
    client::Entry& entry = batch.entries.emplace_back();
    entry.index = Index(log.group.value());
    entry.data = rest.first(log.name.size());
    rest = rest.subspan(log.name.size());
  }
  describe(event, batch);
}

void describe(Event& event, const std::vector<client::GroupState>& groups) {
  for (const client::GroupState& each : groups) {
    event.group_list.push_back({each.group.value(), each.leader.value(), each.first_index.value(),
                                each.commit_index.next().value(), each.size_bytes});
  }
  event.groups = event.group_list.data();
  event.group_count = event.group_list.size();
}

void describe(Event& event, const std::vector<client::Member>& members) {
  static_assert(client::Member::State{SLUICE_REMOVED} == client::Member::State::kRemoved);
  const auto kept = std::make_shared<const std::vector<client::Member>>(members);
  for (const client::Member& each : *kept) {
    event.member_list.push_back(
        {each.node.value(), static_cast<uint32_t>(each.state), each.address.c_str()});
  }
  event.memory = kept;
  event.members = event.member_list.data();
  event.member_count = event.member_list.size();
}

void describe(Event& event, const GroupOptions& options) { set_group_options(event, options); }

void describe(Event& event, const Tenure& tenure) {
  const auto kept = std::make_shared<std::pair<std::string, sluice_tenure>>();
  kept->first = tenure.owner;
  kept->second = {sizeof(sluice_tenure), kept->first.c_str(), tenure.token, tenure.lease_ms,
                  tenure.lease_left_ms};
  event.memory = kept;
  event.tenure = &kept->second;
}

template <class Item>
void describe(Event& event, const std::vector<Item>& items) {
  for (const Item& item : items) event.offset_list.push_back(offset_of(item));
  event.offsets = event.offset_list.data();
  event.offset_count = event.offset_list.size();
}

template <class T>
void fill_event(Event& event, const client::Outcome<T>& outcome) {
  if (!outcome) return event.fail(outcome.error());
  if constexpr (!std::is_void_v<T>) describe(event, *outcome);
}

template <class Handle, class Begin>
int request(Handle* handle, std::uint64_t tag, Begin begin) {
  using Value = typename decltype(begin().get())::value_type;
  return guarded([&] { given(handle).queue->submit(tag, begin, &fill_event<Value>); });
}

void append(sluice_session& to, std::uint64_t tag, GroupId group, std::span<const std::byte> data,
            const client::EntryOptions& options) {
  Queue& queue = *to.queue;
  if (queue.try_append([&] { return Queue::append(to.object, tag, group, data, options); })) return;
  queue.submit(tag, [&] { return to.object.append(group, data, options); }, &fill_event<Index>);
}

int change_member(sluice_session* session, uint64_t tag, MemberChange change, uint32_t node,
                  uint32_t by = 0, const char* address = "") {
  return request(session, tag, [&] {
    return session->object.change_members(
        {.change = change, .node = NodeId(node), .by = NodeId(by), .address = &given(address)});
  });
}

client::ConsumerOptions consumer_options(const sluice_consumer_options& from) {
  using client::ConsumerOptions;
  require(from.flags < 2 * SLUICE_SKIP_DELETED, "this version of libsluice does not know a flag");
  ConsumerOptions to;
  set_unless_zero(to.name, from.name);
  set_unless_zero(to.from, Index(from.from));
  set_unless_zero(to.count_max, from.count_max);
  set_unless_zero(to.read_ahead_bytes, from.read_ahead_bytes);
  set_unless_zero(to.lease_ms, from.lease_ms);
  set_unless_zero(to.work_ms_max, from.work_ms_max);
  to.forget_after_ms = from.forget_after_ms;
  if (from.work_ms_max == SLUICE_FOREVER) to.work_ms_max = 0;
  if (from.flags & SLUICE_START_AT_END) to.start = ConsumerOptions::Start::kEnd;
  if (from.flags & SLUICE_SKIP_TRIMMED) to.on_trimmed = ConsumerOptions::OnTrimmed::kSkip;
  if (from.flags & SLUICE_REWIND) to.on_lost = ConsumerOptions::OnLost::kRewind;
  if (from.flags & SLUICE_SKIP_DELETED) to.on_deleted = ConsumerOptions::OnDeleted::kSkip;
  return to;
}

}  // namespace

void sluice::c::set_group_options(Event& event, const GroupOptions& options) {
  const auto kept = std::make_shared<const sluice_group_options>(sluice_group_options{
      sizeof(sluice_group_options), options.writer_only, options.consumer_bytes_max});
  event.memory = kept;
  event.group_options = kept.get();
}

client::GroupOptionsChange sluice::c::options_change(const sluice_group_options* options,
                                                     std::uint32_t fields) {
  const sluice_group_options from = versioned(options);
  require(fields < 2 * SLUICE_SET_CONSUMER_BYTES_MAX,
          "this version of libsluice does not know an option");
  client::GroupOptionsChange change;
  if (fields & SLUICE_SET_WRITER_ONLY) change.writer_only = from.writer_only != 0;
  if (fields & SLUICE_SET_CONSUMER_BYTES_MAX) change.consumer_bytes_max = from.consumer_bytes_max;
  return change;
}

client::SessionOptions sluice::c::session_options(const sluice_session_options& from,
                                                  std::shared_ptr<Queue> queue) {
  client::SessionOptions to{.executor = std::move(queue)};
  to.client.nodes = split_list(from.nodes);
  set_unless_zero(to.client.cluster_name, from.cluster_name);
  set_unless_zero(to.client.credentials.tls_dir, from.tls_dir);
  set_unless_zero(to.client.credentials.user, from.user);
  require(from.password == nullptr || from.password_file == nullptr,
          "set password or password_file, not both");
  set_unless_zero(to.client.credentials.password, from.password);
  set_unless_zero(to.client.credentials.password_file, from.password_file);
  set_unless_zero(to.client.batch_bytes_max, from.batch_bytes_max);
  set_unless_zero(to.client.inflight_bytes_max, from.inflight_bytes_max);
  set_unless_zero(to.timeout_ms, from.timeout_ms);
  to.client.compression = codec_of(from.compression);
  static_assert(client::WhenFull{SLUICE_FULL_WAIT} == client::WhenFull::kWait);
  require(from.when_full <= SLUICE_FULL_WAIT, "when_full is none of SLUICE_FULL_...");
  to.when_full = static_cast<client::WhenFull>(from.when_full);
  to.linger_us = from.linger_us;
  if (from.has_offsets_group != 0) to.offsets_group = GroupId(from.offsets_group);
  return to;
}

int sluice_session_open(const sluice_session_options* options, sluice_queue* queue,
                        sluice_session** session) {
  return guarded([&] {
    given(session) = nullptr;
    const auto events = given(queue).queue;
    const sluice_session_options from = versioned(options);
    const auto opened = client::Session::open(session_options(from, events));
    if (!opened) throw Failure(opened.error().code, opened.error().message);
    *session = new_session(from, events, *opened);
  });
}

int sluice_session_close(sluice_session* session, sluice_event** failure) {
  return guarded([&] {
    if (failure != nullptr) *failure = nullptr;
    const client::Outcome<void> closed = given(session).object.close();
    if (closed) return;
    if (failure != nullptr) {
      auto event = std::make_unique<Event>(0);
      event->fail(closed.error());
      *failure = event.release();
    }
    throw Failure(closed.error().code, closed.error().message);
  });
}

void sluice_session_free(sluice_session* session) {
  if (session != nullptr) session::Binding::close(session->object);
  delete session;
}

int sluice_append(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                  size_t size) {
  return guarded([&] { append(given(session), tag, GroupId(group), bytes_at(data, size), {}); });
}

int sluice_append_with(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                       size_t size, const sluice_append_options* options) {
  return guarded([&] {
    const sluice_append_options from = versioned(options);
    require(from.if_last != 0 || (from.last_index == 0 && from.last_term == 0),
            "last_index and last_term need if_last");
    client::EntryOptions to{.records = from.records, .codec = codec_of(from.codec)};
    if (from.if_last != 0) to.if_last = {Index(from.last_index), Term(from.last_term)};
    append(given(session), tag, GroupId(group), bytes_at(data, size), to);
  });
}

int sluice_append_many(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                       const size_t* sizes, size_t count) {
  return request(session, tag, [&] {
    require(sizes != nullptr || count == 0, "the sizes are NULL, but their count is not 0");
    const std::span each(sizes, count);
    std::size_t sum = 0;
    for (const std::size_t size : each) {
      require(size <= std::numeric_limits<std::ptrdiff_t>::max() - sum, "a size is too large");
      sum += size;
    }
    return session->object.append_many(GroupId(group), bytes_at(data, sum), each);
  });
}

int sluice_flush(sluice_session* session, uint64_t tag) {
  const auto begin = [&] { return session->object.flush(); };
  return guarded(
      [&] { given(session).queue->submit(tag, begin, &fill_event<void>, Overload::kIsEvent); });
}

int sluice_room(sluice_session* session, uint64_t tag) {
  return request(session, tag, [&] { return session->object.room(); });
}

int sluice_last(sluice_session* session, uint64_t tag, uint32_t group) {
  return request(session, tag, [&] { return session->object.last(GroupId(group)); });
}

int sluice_read(sluice_session* session, uint64_t tag, uint32_t group, uint64_t from,
                uint32_t count_max) {
  return request(session, tag,
                 [&] { return session->object.read(GroupId(group), Index(from), count_max); });
}

int sluice_replay(sluice_session* session, uint64_t tag, uint32_t group,
                  const sluice_checkpoint* after, uint32_t wait_ms) {
  client::Checkpoint from;
  if (after != nullptr) from = {Index(after->index), Term(after->term), Sequence(after->sequence)};
  return request(session, tag,
                 [&] { return session->object.replay(GroupId(group), from, wait_ms); });
}

int sluice_entry_bytes_max(sluice_session* session, uint64_t tag) {
  return request(session, tag, [&] { return session->object.entry_bytes_max(); });
}

int sluice_end(sluice_session* session, uint64_t tag, uint32_t group) {
  return request(session, tag, [&] { return session->object.end(GroupId(group)); });
}

int sluice_trim(sluice_session* session, uint64_t tag, uint32_t group, uint64_t first) {
  return request(session, tag, [&] { return session->object.trim(GroupId(group), Index(first)); });
}

int sluice_offsets(sluice_session* session, uint64_t tag, const char* name) {
  return request(session, tag, [&] { return session->object.offsets(&given(name)); });
}

int sluice_names(sluice_session* session, uint64_t tag) {
  return request(session, tag, [&] { return session->object.names(); });
}

int sluice_forget(sluice_session* session, uint64_t tag, const char* name) {
  return request(session, tag, [&] { return session->object.forget(&given(name)); });
}

// Groups, members and leaders.

int sluice_groups_create(sluice_session* session, uint64_t tag, uint32_t count) {
  return sluice_groups_create_placed(session, tag, count, /*replicas=*/0);
}

int sluice_groups_create_placed(sluice_session* session, uint64_t tag, uint32_t count,
                                uint32_t replicas) {
  return request(session, tag,
                 [&] { return session->object.create_placed_groups(count, replicas); });
}

int sluice_group_find(sluice_session* session, uint64_t tag, const char* name) {
  return request(session, tag, [&] { return session->object.find_group(&given(name)); });
}

int sluice_group_open(sluice_session* session, uint64_t tag, const char* name, uint32_t replicas) {
  return request(session, tag, [&] { return session->object.open_group(&given(name), replicas); });
}

int sluice_logs(sluice_session* session, uint64_t tag, const char* prefix, const char* after,
                uint32_t count_max) {
  return request(session, tag, [&] {
    return session->object.logs(&given(prefix), after != nullptr ? after : "", count_max);
  });
}

int sluice_group_delete_named(sluice_session* session, uint64_t tag, const char* name) {
  return request(session, tag,
                 [&] { return session->object.delete_group(std::string(&given(name))); });
}

int sluice_group_options_get(sluice_session* session, uint64_t tag, uint32_t group) {
  return request(session, tag, [&] { return session->object.group_options(GroupId(group)); });
}

int sluice_group_options_set(sluice_session* session, uint64_t tag, uint32_t group,
                             const sluice_group_options* options, uint32_t fields) {
  return request(session, tag, [&] {
    return session->object.set_group_options(GroupId(group), options_change(options, fields));
  });
}

int sluice_tenure_get(sluice_session* session, uint64_t tag, uint32_t group) {
  return request(session, tag, [&] { return session->object.tenure(GroupId(group)); });
}

int sluice_group_delete(sluice_session* session, uint64_t tag, uint32_t group) {
  return request(session, tag, [&] { return session->object.delete_group(GroupId(group)); });
}

int sluice_groups(sluice_session* session, uint64_t tag) {
  return request(session, tag, [&] { return session->object.groups(); });
}

int sluice_members(sluice_session* session, uint64_t tag) {
  return request(session, tag, [&] { return session->object.members(); });
}

int sluice_member_promote(sluice_session* session, uint64_t tag, uint32_t node) {
  return change_member(session, tag, MemberChange::kPromote, node);
}

int sluice_member_remove(sluice_session* session, uint64_t tag, uint32_t node) {
  return sluice_member_shrink(session, tag, node, 0);
}

int sluice_member_shrink(sluice_session* session, uint64_t tag, uint32_t node, uint32_t voters) {
  return request(session, tag, [&] { return session->object.remove_member(NodeId(node), voters); });
}

int sluice_member_replace(sluice_session* session, uint64_t tag, uint32_t node, uint32_t by) {
  return change_member(session, tag, MemberChange::kReplace, node, by);
}

int sluice_member_move(sluice_session* session, uint64_t tag, uint32_t node, const char* address) {
  return change_member(session, tag, MemberChange::kMove, node, 0, address);
}

int sluice_leader_transfer(sluice_session* session, uint64_t tag, uint32_t group, uint32_t to) {
  return request(session, tag,
                 [&] { return session->object.transfer_leader(GroupId(group), NodeId(to)); });
}

// Consumers.

int sluice_consumer_open(sluice_session* session, const sluice_consumer_options* options,
                         sluice_consumer** consumer) {
  return guarded([&] {
    given(consumer) = nullptr;
    const client::Session& owner = given(session).object;
    const sluice_consumer_options from = versioned(options);
    const bool shared = from.flags & SLUICE_SHARED;
    require(from.groups != nullptr && from.group_count >= 1 &&
                from.group_count <= (shared ? client::Consumer::kLogsMax : 1),
            "a consumer has one log, or 1 to 1024 if it is shared");
    const std::vector<GroupId> groups(from.groups, from.groups + from.group_count);
    const client::ConsumerOptions to = consumer_options(from);
    *consumer = new sluice_consumer{
        session->queue, shared ? owner.shared_consumer(groups, to) : owner.consumer(groups[0], to)};
  });
}

int sluice_consumer_next(sluice_consumer* consumer, uint64_t tag, uint32_t wait_ms) {
  static_assert(SLUICE_FOREVER == client::Consumer::kForever);
  return request(consumer, tag, [&] { return consumer->object.next(wait_ms); });
}

int sluice_consumer_commit(sluice_consumer* consumer, uint64_t tag, const sluice_offset* offset) {
  return request(consumer, tag, [&] {
    const sluice_offset& at = given(offset);
    return consumer->object.commit({GroupId(at.group), Index(at.next), at.token});
  });
}

int sluice_consumer_logs(sluice_consumer* consumer, uint64_t tag) {
  return request(consumer, tag, [&] { return consumer->object.logs(); });
}

int sluice_consumer_seek(sluice_consumer* consumer, uint64_t tag, uint32_t group, uint64_t index) {
  return request(consumer, tag,
                 [&] { return consumer->object.seek(GroupId(group), Index(index)); });
}

void sluice_consumer_free(sluice_consumer* consumer) { delete consumer; }
