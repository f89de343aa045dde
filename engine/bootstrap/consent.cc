#include "engine/bootstrap/consent.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <list>
#include <map>
#include <ranges>
#include <utility>

#include "engine/bootstrap/call.h"
#include "engine/bootstrap/waiting_port.h"
#include "engine/net/frames.h"
#include "wire/checksum.h"
#include "wire/cluster_identity.h"
#include "wire/feature_set.h"

namespace sluice::bootstrap {
namespace {

/// Every program with these features raises its directory when it opens it.
constexpr Features kRaisingProgram = kFloor | kGroupConfig;
constexpr std::uint64_t kPollTurnNs = 10'000'000, kPollPauseNsMax = 1'000'000'000;
constexpr const char* kWayOut =
    "upgrade to 0.5.0 and run 'sluice upgrade', or stop all nodes first";

/// Of the answers from the addresses of one voter, the highest counts.
enum class Stance : std::uint8_t { kSilent, kAgainst, kConsents };

struct Vote {
  Stance stance = Stance::kSilent;
  std::string why{};  // for people, unless it consents
};

class Poll {
 public:
  Poll(io::Io& io, std::span<const io::Handle> sockets, const ConsentOptions& options)
      : io_(io),
        options_(options),
        cluster_(cluster_id_of(options.cluster_name).value()),
        port_(io, options.certificates, std::bind_front(&Poll::on_frame, this)) {
    for (const io::Handle socket : sockets) port_.add(socket);
  }

  bool run() {
    std::string told;
    for (std::uint64_t pause_ns = kPollTurnNs;;
         pause_ns = std::min(2 * pause_ns, kPollPauseNsMax)) {
      ask_voters();
      if (is_stopped()) return false;
      if (has_consent() || (options_.silent_are_lost && none_is_against())) return true;
      if (const std::string text = waiting_text(); std::exchange(told, text) != text)
        options_.on_waiting(text);
      const std::uint64_t end_ns = io_.now_ns() + pause_ns;
      serve_until([&] { return io_.now_ns() >= end_ns; });
      if (options_.certificates != nullptr) (void)options_.certificates->refresh();
    }
  }

 private:
  [[nodiscard]] bool is_stopped() const { return options_.stopped && options_.stopped(); }
  [[nodiscard]] bool has_consent() const { return runs_raised_ || has_majority(); }

  [[nodiscard]] std::size_t count_of(Stance stance) const {
    return static_cast<std::size_t>(
        std::ranges::count(votes_ | std::views::values, stance, &Vote::stance));
  }
  [[nodiscard]] bool has_majority() const {
    return 2 * count_of(Stance::kConsents) > options_.voters.size();
  }
  /// A voter that answers may still have a majority with this node on the old version.
  [[nodiscard]] bool none_is_against() const { return count_of(Stance::kAgainst) == 0; }

  void serve_until(const std::function<bool()>& is_done) {
    while (!is_done() && !has_consent() && !is_stopped()) port_.serve(kPollTurnNs);
  }

  /// Each round forgets the earlier answers: a voter that only waited may have gone back since.
  void ask_voters() {
    std::list<BlockingCall> calls;
    std::vector<NodeId> called;
    for (const Voter& voter : options_.voters) {
      const bool is_self = voter.node == options_.self;
      votes_[voter.node] = {is_self ? Stance::kConsents : Stance::kSilent};
      if (is_self) continue;
      const auto on_answer = std::bind_front(&Poll::on_answer, this, voter.node);
      for (const std::string& address : voter.addresses) {
        if (options_.is_open) calls.emplace_back(io_, address, nullptr, question(), on_answer);
        if (options_.certificates != nullptr)
          calls.emplace_back(io_, address, options_.certificates, question(), on_answer);
      }
      called.resize(calls.size(), voter.node);
    }
    serve_until([&calls] { return std::ranges::all_of(calls, &Call::done); });
    for (auto node = called.begin(); const Call& call : calls) {
      Vote& vote = votes_[*node++];
      if (vote.why.empty()) vote.why = "does not answer: " + call.problem();
    }
  }

  /// Every release answers the hello of a client, also before it takes part, and stores nothing.
  [[nodiscard]] static std::vector<std::byte> question() {
    flatbuffers::FlatBufferBuilder envelope;
    wire::HelloBuilder hello(envelope);
    hello.add_role(wire::Role::Client);
    hello.add_version(kVersion);
    hello.add_from_operator(true);
    envelope.Finish(hello.Finish());
    return net::make_frame(FrameKind::kHello, envelope);
  }

  void on_answer(NodeId voter, const FrameView& frame) {
    if (frame.kind != FrameKind::kHelloReply) return;
    const auto reply = envelope_as<wire::HelloReply>(frame);
    if (!reply) return;
    if (Vote vote = vote_in(**reply, voter); vote.stance > votes_[voter].stance)
      votes_[voter] = std::move(vote);
  }

  [[nodiscard]] Vote vote_in(const wire::HelloReply& reply, NodeId voter) const {
    if (reply.node_id() == 0)
      return {Stance::kAgainst, "refuses: " + flatbuffers::GetString(reply.message())};
    if (reply.node_id() != voter.value() || !is_own(reply.cluster(), reply.cluster_identity()))
      return {Stance::kAgainst, "is not the node at its address"};
    if (has_all(reply.features(), kRaisingProgram) || has_all(reply.active_features(), kFloor))
      return {Stance::kConsents};
    return {Stance::kAgainst, "runs an older version"};
  }

  [[nodiscard]] bool is_own(std::uint64_t cluster, std::uint64_t identity) const {
    return cluster == cluster_ && !identities_differ(identity, options_.cluster_identity);
  }

  WaitingPort::Taken on_frame(net::Connection& connection, const FrameView& frame) {
    if (frame.kind != FrameKind::kHello) return WaitingPort::Taken::kClose;
    const auto envelope = envelope_as<wire::Hello>(frame);
    if (!envelope) return WaitingPort::Taken::kClose;
    const wire::Hello& hello = **envelope;
    const bool is_trusted = options_.is_open || is_from_node(connection);
    // The stored voters may all have been replaced or moved while this node was down.
    runs_raised_ |= is_trusted && hello.has_majority() &&
                    has_all(hello.features(), kRaisingProgram) &&
                    hello.target_node_id() == options_.self.value() &&
                    is_own(hello.cluster(), hello.cluster_identity());
    connection.finish(refusal(is_trusted));
    return WaitingPort::Taken::kYes;
  }

  [[nodiscard]] std::vector<std::byte> refusal(bool is_trusted) const {
    flatbuffers::FlatBufferBuilder envelope;
    const auto message = envelope.CreateString(fmt::format(
        "this node waits until a majority of the voters runs its version: {}", kWayOut));
    wire::HelloReplyBuilder reply(envelope);
    reply.add_code(static_cast<std::uint16_t>(Errc::kUnreachable));
    reply.add_message(message);
    if (is_trusted) {
      reply.add_cluster(cluster_);
      reply.add_cluster_identity(options_.cluster_identity);
      reply.add_node_id(options_.self.value());
      reply.add_features(kFeatures);
    }
    envelope.Finish(reply.Finish());
    return net::make_frame(FrameKind::kHelloReply, envelope);
  }

  [[nodiscard]] std::string waiting_text() const {
    std::vector<std::string> missing;
    for (const auto& [node, vote] : votes_) {
      if (vote.stance != Stance::kConsents)
        missing.push_back(fmt::format("node {} {}", node.value(), vote.why));
    }
    return fmt::format(
        "waits until a majority of the voters runs this version ({}). The data directory has older "
        "formats and is unchanged, so its old version can still run it: {}. If voters are lost "
        "permanently, start with --raise-without-majority",
        fmt::join(missing, "; "), kWayOut);
  }

  io::Io& io_;
  const ConsentOptions& options_;
  const std::uint64_t cluster_;
  std::map<NodeId, Vote> votes_;  // of the latest round
  bool runs_raised_ = false;      // a raised member with a majority has dialled this node
  WaitingPort port_;              // last: it calls on_frame() until it is destroyed
};

}  // namespace

bool await_consent(io::Io& io, std::span<const io::Handle> sockets, const ConsentOptions& options) {
  return Poll(io, sockets, options).run();
}

}  // namespace sluice::bootstrap
