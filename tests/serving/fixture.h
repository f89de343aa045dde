// Clients without a socket on a node without peers. For tests of what answers clients.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <cstring>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/serving/client_session.h"
#include "engine/serving/leases.h"
#include "engine/serving/request_events.h"
#include "engine/serving/subscriptions.h"
#include "engine/serving/waiting.h"
#include "tests/group/lone_node.h"
#include "tests/serving/lone_cluster.h"

namespace sluice::serving {

class ServingTest : public testing::Test, protected RequestEvents, private net::Connection::Owner {
 protected:
  using Taken = net::Connection::Taken;

  /// Replies stay in the connection's send queue until the test takes them.
  struct Client {
    Client(io::Io& io, net::Connection::Owner& owner, std::uint32_t slot)
        : connection(io, io::Handle::kNone, {}, owner), session{{.slot = slot}, connection} {
      session.features = kFeatures;
    }
    net::Connection connection;
    ClientSession session;
  };

  Client& add_client() {
    const auto slot = static_cast<std::uint32_t>(clients_.size());
    net::Connection::Owner& owner = *this;
    return clients_.emplace_back(node_.io(), owner, slot);
  }
  [[nodiscard]] RequestEvents& events() { return *this; }

  /// Takes what gathered for the client, as the kernel would: whole frames, aligned to 8.
  static std::vector<std::uint64_t> take_sent(Client& client) {
    net::SendQueue& out = client.connection.out();
    if (!out.has_gathered()) return {};
    out.begin();
    std::vector<std::uint64_t> aligned(out.queued_bytes() / 8);
    const auto bytes = std::as_writable_bytes(std::span(aligned));
    std::size_t filled = 0;
    for (const iovec& slice : out.pending()) {
      std::memcpy(bytes.data() + filled, slice.iov_base, slice.iov_len);
      filled += slice.iov_len;
    }
    EXPECT_TRUE(out.advance(filled));
    return aligned;
  }

  void TearDown() override { EXPECT_EQ(damage_, ""); }

  group::LoneNode node_;
  WaitingClients waiting_;
  LoneCluster lone_cluster_;
  Leases lone_leases_;
  Subscriptions subscriptions_{node_.io(),    /*shards=*/1, node_.groups(), node_.commit(),
                               lone_cluster_, lone_leases_, events()};
  std::deque<Client> clients_;
  std::optional<GroupId> given_away_;
  std::string damage_;  // why the node would stop; a test that expects it takes it out

 private:
  ClientSession* find(const ClientRef& ref) override { return &clients_[ref.slot].session; }
  void on_local_result(const ClientRef&, const wire::AppendResult&) override {}
  void on_local_log_end(const ClientRef&, std::uint64_t, const LogEnd&) override {}
  void on_log_damaged(const std::string& what) override { damage_ = what; }
  void on_given_away(const group::Group& group) override { given_away_ = group.id; }
  void on_window_read() override {}
  Taken on_frame(net::Connection&, const FrameView&) override { return Taken::kClose; }
  void on_sent(net::Connection&) override {}
  void on_closing(net::Connection&) override {}
};

}  // namespace sluice::serving
