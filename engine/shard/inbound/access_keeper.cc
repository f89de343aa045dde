#include "engine/shard/inbound/access_keeper.h"

#include "engine/access/access_file.h"
#include "engine/access/node_access.h"

namespace sluice::shard {
namespace {
constexpr std::uint64_t kWriteAgainNs = 1'000'000'000;
/// So long a node that starts waits for news of the users. Then it serves with those that it has.
constexpr std::uint64_t kDoubtNs = 2'000'000'000;
}  // namespace

AccessKeeper::AccessKeeper(io::Io& io, const ShardOptions& options, const Members& members,
                           group::Groups& groups)
    : io_(io),
      options_(options),
      members_(members),
      groups_(groups),
      users_(options.identity.node, *options.access.stored),
      file_(io, options.config.data_dir, [this](std::int32_t result) { on_written(result); }) {
  users_.on_committed(members_.catalogue()->access);
  publish();
}

void AccessKeeper::advance() {
  if (stopping_) return;
  if (doubts_until_ns_ == 0) doubts_until_ns_ = io_.now_ns() + kDoubtNs;
  users_.on_committed(members_.catalogue()->access);
  // Before the write: a node that says that it has stored a state applies it.
  publish();
  if (users_.is_dirty() && !file_.busy() && io_.now_ns() >= next_write_ns_) {
    writing_ = users_.held();
    file_.write(access::kFileName, access::encode_file(writing_));
  }
  tell_peers();
  // A founder got its certificate after its first start. Nodes that join read the catalogue.
  if (members_.catalogue()->access.revision == 0 && state().mark.revision != 0 &&
      state().mark.term == 0) {
    if (group::Group* const group = ready_group()) (void)propose(*group, state().mark);
  }
}

void AccessKeeper::hear(NodeId peer, const access::Copy& copy) {
  loosest_modes_[peer] = copy.loosest_mode;
  users_.hear(peer, copy);
  advance();
}

void AccessKeeper::publish() {
  const bool could_be_closed = !users_.mark().is_open() || !users_.held().offer.mark.is_open();
  const bool is_new = doubts_until_ns_ == 0 || io_.now_ns() < doubts_until_ns_;
  const bool doubts = is_new && could_be_closed && members_.takes_part() &&
                      !users_.majority(members_.voters().voters, &access::Register::has_heard);
  const std::pair now(users_.mark(), !users_.is_behind() && !doubts);
  if (std::exchange(published_, now) == now) return;
  options_.access.node->publish(now.second ? state() : access::State{.mark = now.first},
                                now.second);
}

void AccessKeeper::on_written(std::int32_t result) {
  if (result < 0) {
    next_write_ns_ = io_.now_ns() + kWriteAgainNs;
    return;
  }
  users_.on_stored(std::exchange(writing_, {}));
  told_.clear();
  advance();
}

/// A connection loses nothing, so it carries each copy once.
void AccessKeeper::tell_peers() {
  for (const auto& link : members_.links().all()) {
    if (!link->is_first() || !link->up() || link->connection()->tls() == nullptr) continue;
    net::Connection& connection = *link->connection();
    Told& told = told_[link->peer()];
    const bool with_users = users_.has_news_for(link->peer());
    const bool has_it =
        told.opened_ns == connection.opened_ns() && (told.with_users || !with_users);
    if (has_it) continue;
    told = {connection.opened_ns(), with_users};
    access::Copy copy = users_.copy_for(link->peer());
    copy.loosest_mode = options_.access.node->exposure().loosest_mode();
    const std::vector<std::byte> envelope = access::encode(copy);
    write_frame_prefix(connection.out().stage(frame_prefix_bytes(envelope.size())),
                       FrameKind::kAccessCopy, envelope, 0);
    connection.pump();
  }
}

}  // namespace sluice::shard
