// The appends of sluice.h with options or many entries, and the waits for them.
#include <limits>

#include "engine/c/session.h"

using namespace sluice;
using namespace sluice::c;

int sluice_append_with(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                       size_t size, const sluice_append_options* options) {
  const auto begin = [&](const client::Session& owner) {
    const sluice_append_options from = versioned(options);
    require(from.if_last != 0 || (from.last_index == 0 && from.last_term == 0),
            "last_index and last_term need if_last");
    client::EntryOptions to{.records = from.records, .codec = codec_of(from.codec)};
    if (from.if_last != 0) to.if_last = {Index(from.last_index), Term(from.last_term)};
    return owner.append(GroupId(group), bytes_at(data, size), to);
  };
  return ask_session(session, tag, begin,
                     [](Event& event, Index index) { set_only_index(event, index.value()); });
}

int sluice_append_many(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                       const size_t* sizes, size_t count) {
  const auto begin = [&](const client::Session& owner) {
    require(sizes != nullptr || count == 0, "the sizes are NULL, but their count is not 0");
    const std::span each(sizes, count);
    std::size_t sum = 0;
    for (const std::size_t size : each) {
      require(size <= std::numeric_limits<std::ptrdiff_t>::max() - sum, "a size is too large");
      sum += size;
    }
    return owner.append_many(GroupId(group), bytes_at(data, sum), each);
  };
  return ask_session(session, tag, begin,
                     [](Event& event, const std::vector<Index>& all) { event.set_indexes(all); });
}

int sluice_flush(sluice_session* session, uint64_t tag) {
  return ask_session(session, tag, [](const client::Session& owner) { return owner.flush(); });
}

int sluice_room(sluice_session* session, uint64_t tag) {
  return ask_session(session, tag, [](const client::Session& owner) { return owner.room(); });
}

int sluice_last(sluice_session* session, uint64_t tag, uint32_t group) {
  return ask_session(
      session, tag, [=](const client::Session& owner) { return owner.last(GroupId(group)); },
      [](Event& event, const client::LastEntry& last) {
        event.index = last.index.value();
        event.term = last.term.value();
      });
}
