// The rows of a status: which groups a request selects, and one page of them (wire/README.md,
// "Status").
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "wire/messages_generated.h"

namespace sluice::serving {

/// It lives while one request is answered.
class StatusRows {
 public:
  struct Shard {
    NodeId node;
    ShardId shard;
    std::uint32_t shards = 1;
    group::Groups& groups;
    const ClusterView& cluster;
  };
  /// Parts of a ClientStatusReply.
  struct Lists {
    template <class T>
    using List = flatbuffers::Offset<flatbuffers::Vector<T>>;
    using Texts = List<flatbuffers::Offset<flatbuffers::String>>;
    List<const wire::GroupStatus*> groups;
    List<std::uint32_t> log_kib, base_kib;
    List<const wire::Retention*> retentions;
    List<std::uint8_t> retention_of;
    List<const wire::OwnerRow*> owners;
    Texts owner_texts, names;
    List<std::uint64_t> last_terms;
  };

  StatusRows(const Shard& shard, const ClientSession& client, const wire::ClientStatus& request);

  /// True if the client knows no pages, and the rows need several.
  [[nodiscard]] bool are_too_many() const { return !knows_pages_ && next_group_ != 0; }
  /// False: they are a page of the list of all groups.
  [[nodiscard]] bool are_selected() const { return are_selected_; }
  /// The next page begins there. 0: this is the last one.
  [[nodiscard]] std::uint32_t next_group() const { return next_group_; }
  /// The first group behind a range. 0: there is none.
  [[nodiscard]] std::uint32_t later_group() const { return later_group_; }
  /// Only a brief status has them.
  [[nodiscard]] const std::optional<wire::GroupTotals>& totals() const { return totals_; }

  /// The rest of the envelope takes `beside_bytes`.
  [[nodiscard]] Lists encode(flatbuffers::FlatBufferBuilder& out, std::size_t beside_bytes) const;

 private:
  void add_range(std::uint32_t from, std::uint64_t below);
  void add_named(const wire::ClientStatus& request);
  void add_brief(std::uint32_t all_up_to);
  /// Returns false if the page is full.
  bool add(GroupId id);
  void add_held(const group::Group& group);
  void add_row(const wire::GroupStatus& row, std::uint64_t size_bytes, const Retention& retention);
  void add_owner(GroupOwner owner);
  [[nodiscard]] bool may_see(GroupId id) const;
  [[nodiscard]] std::optional<Index> data_end_of(GroupId id) const;

  const Shard shard_;
  const ClientSession& client_;
  const bool knows_placement_, knows_pages_;
  const GroupId offsets_group_;

  bool are_selected_ = false;
  std::uint32_t next_group_ = 0, later_group_ = 0;
  std::optional<wire::GroupTotals> totals_;
  std::size_t text_bytes_ = 0;
  // By row:
  std::vector<wire::GroupStatus> rows_;
  std::vector<std::uint32_t> log_kib_, base_kib_;
  std::vector<std::uint8_t> retention_of_;
  std::vector<std::string_view> names_;
  std::vector<std::uint64_t> last_terms_;

  std::vector<Retention> retentions_;  // thousands of groups have a few between them
  std::vector<std::pair<std::size_t, GroupOwner>> owners_;
};

}  // namespace sluice::serving
