// The shard's side of a port. This class serves a subscription; ReplicaDriver extends it.
#pragma once

#include <memory>
#include <utility>

#include "engine/state/feed.h"

namespace sluice::state {

class Driver {
 public:
  Driver(Context& context, Deliveries& deliveries, group::Group& group, std::shared_ptr<Port> port)
      : group_(group), port_(std::move(port)), feed_(context, deliveries, group, *port_) {
    feed_.seek(port_->from);
  }
  virtual ~Driver() = default;

  /// Runs in each round of the shard's loop, until close().
  virtual void turn(bool /*called*/) {
    if (ended_) return;
    if (group_.deleted)
      return end(group_.raft.is_frozen() ? Errc::kElsewhere : Errc::kUnknownGroup);
    const bool begins_anywhere = port_->from == Index{} && !has_delivered_;
    if (begins_anywhere && feed_.next() < group_.first_index()) {
      feed_.seek(group_.first_index());
    }
    if (!feed_.pump()) return end(Errc::kTrimmed);
    if (!feed_.has_deliveries()) return;
    has_delivered_ = true;
    port_->tell([this] { feed_.hand_over(); });
  }
  virtual void tick() { feed_.tick(); }
  [[nodiscard]] virtual bool is_over() const { return ended_ || port_->closed; }
  /// Runs once when is_over(). Keep the driver until gone().
  virtual void close() {}
  [[nodiscard]] bool gone() const { return feed_.gone(); }

  [[nodiscard]] Port& port() const { return *port_; }

 protected:
  void end(Errc code) {
    ended_ = true;
    port_->end_with(code);
  }

  group::Group& group_;
  std::shared_ptr<Port> port_;
  Feed feed_;
  bool ended_ = false;

 private:
  bool has_delivered_ = false;
};

}  // namespace sluice::state
