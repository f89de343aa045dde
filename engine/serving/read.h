// Reads of clients: committed batches, whole, from the tail in memory or else from disk.
//
// A read from disk needs a window. While its window is filled the request stays in the client's
// socket (kLater), so a connection has one such frame at a time. The reads of one frame share their
// windows (read_plan.h), and each is answered as soon as it can be. A read beyond the commit index
// is parked until something commits there or its time is over.
//
// If a commit finds many parked reads, they take turns: each round of the loop answers a part of
// them, in the order of their arrival. Appends go on between the turns, and a reply has all that
// was committed until its turn. So a node that is short of time sends fewer and larger frames.
// Readers at the same place share one reply: only the id of the request differs.
//
// A linearizable read first waits until this node has committed all that was acknowledged before
// the read came. All such reads of a group share one question to its leader (Waiting::
// ask_read_index()). From then on it is a read like others, with one difference: its request has
// left the socket, so it gets batches only if they are in memory. Otherwise the client asks for
// them with a plain read: what is committed at an index never changes.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "engine/codec/decompressor.h"
#include "engine/group/groups.h"
#include "engine/serving/client_session.h"
#include "engine/serving/read_plan.h"
#include "engine/serving/request_events.h"
#include "engine/serving/waiting.h"
#include "engine/storage/read_window.h"
#include "wire/frame.h"

namespace sluice::serving {

class ReadRequests : private storage::ReadWindow::Events {
 public:
  ReadRequests(io::Io& io, std::uint32_t batch_bytes_max, group::Groups& groups,
               WaitingClients& waiting, storage::GroupCommit& commit, RequestEvents& events);

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);
  /// Takes a ClientReadMany. Its reads pause while more than `queued_bytes_max` wait to be sent.
  net::Connection::Taken on_many(ClientSession& from, const FrameView& frame,
                                 std::size_t queued_bytes_max);
  /// The group's commit index rose: answers the reads that are parked for it.
  void on_committed(group::Group& group);
  /// The read index that the group's readers wait for is known, or was reached.
  void on_read_index(group::Group& group);
  /// The group was deleted, and leaves.
  void on_forgotten(group::Group& group);
  /// Once per tick: answers the reads whose time is over.
  void tick();
  /// Gives up the reads of a connection that closes.
  void on_closing(ClientSession& client);
  /// From now on no read is linearizable: this node will not hear from the others any more.
  void stop();

  /// True if a read found every window in use since the last call.
  [[nodiscard]] bool take_windows_short() { return std::exchange(windows_short_, false); }
  /// True if no read from disk and no turn is under way.
  [[nodiscard]] bool gone() const;

  /// Since the start, for monitors.
  [[nodiscard]] std::uint64_t answered() const { return answered_; }
  [[nodiscard]] std::uint64_t answered_bytes() const { return answered_bytes_; }

 private:
  using Taken = net::Connection::Taken;

  /// A batch where it lies: in a chunk of the tail, or in a window.
  struct Slice {
    std::span<const std::byte> bytes;
    ChunkSeq tail_seq;
    storage::ReadWindow* window = nullptr;
    bool is_copied = false;  // when it is sent, because it lies in neither
  };

  [[nodiscard]] ReadRequest parse(const ClientSession& from, const wire::ClientRead& request) const;
  /// Only the archive finds a deleted log, until it has all of it.
  [[nodiscard]] group::Group* log_of(const ReadRequest& request) const;
  [[nodiscard]] bool has_entries(const wire::ClientRead& read) const;
  void admit(ClientSession& from, const wire::ClientRead& read, std::uint32_t share_bytes);
  Taken take_reads(ClientSession& from, std::size_t queued_bytes_max);
  [[nodiscard]] bool take_read(ClientSession& from, const ReadRequest& request);
  void take_linearizable(ClientSession& from, const wire::ClientRead& message,
                         const ReadRequest& request);
  void answer_linearizable(group::Group& group, const ReadWaiter& waiter);
  template <class Answers>
  void take_out(group::Group& group, Answers&& answers);
  void park(const ClientRef& client, group::Group& group, const ReadRequest& request,
            std::uint64_t came_ns);
  template <class Ends>
  void unpark(Waiting& waiting, Ends&& ends);
  template <class Ends>
  void unpark_everywhere(Ends&& ends);
  [[nodiscard]] bool waits_for_turn(const ClientSession& from, const group::Group& group,
                                    const ReadRequest& request);
  [[nodiscard]] bool answer_parked(group::Group& group, std::size_t count_max);
  [[nodiscard]] bool repeat_reply(ClientSession& to, std::uint64_t request_id);
  void on_turn(std::int32_t);
  void end_late_reads();
  void reply_from_memory(ClientSession& to, const group::Group& group, const ReadRequest& request);
  [[nodiscard]] bool serve(ClientSession& from, const group::Group& group,
                           const ReadRequest& request);
  // read_history.cc
  void read_history(const ClientRef& client, const group::Group& group, const ReadRequest& request);
  void reply_from_history(ClientSession& to, const ReadRequest& request,
                          const HistoryAnswer& answer);
  [[nodiscard]] bool hold_window(ClientSession& from);
  void read_from_disk(ClientSession& from);
  [[nodiscard]] std::span<const Slice> gather(const group::Group& group, const ReadRequest& request,
                                              std::size_t position, storage::ReadWindow* window);
  [[nodiscard]] Slice slice_of(const group::Group& group, const segments::GroupIndex::Entry& entry,
                               storage::ReadWindow* window);
  void reply(ClientSession& to, const ReadRequest& request, const group::Group* group, Errc code,
             std::span<const Slice> batches = {});
  void reply_in_version_1(ClientSession& to, const ReadRequest& request, const group::Group* group,
                          std::span<const Slice> batches);
  [[nodiscard]] Result<std::span<const Slice>> decompress(
      const ReadRequest& request,
      std::span<const Slice> batches);  // read_plain.cc
  void begin_reply(ClientSession& to, const ReadRequest& request, const group::Group* group,
                   Errc code, std::size_t batch_bytes);
  void send(ClientSession& to, const Slice& slice);
  void on_read(storage::ReadWindow& window, int error) override;

  io::Io& io_;
  std::uint32_t batch_bytes_max_;
  group::Groups& groups_;
  WaitingClients& waiting_;
  storage::GroupCommit& commit_;
  RequestEvents& events_;
  std::vector<std::unique_ptr<storage::ReadWindow>> windows_;
  std::vector<GroupId> parked_in_;                   // those with Waiting::listed
  std::size_t parked_count_ = 0;                     // Waiting::parked of all groups
  std::uint64_t parked_due_ns_ = ~std::uint64_t{0};  // none of their deadlines is earlier
  std::uint64_t next_search_ns_ = 0;                 // for those that are late
  GroupsWith<&Waiting::reads, &Waiting::reads_listed> waiters_in_{groups_, waiting_};
  std::size_t waiter_count_ = 0;                      // Waiting::reads of all groups
  std::uint64_t waiters_due_ns_ = ~std::uint64_t{0};  // none of them gives up earlier
  std::vector<GroupId> taking_turns_;                 // those with Waiting::reads_per_turn
  io::Completion turn_{io::Completion::bind<&ReadRequests::on_turn>(this)};
  bool stopping_ = false;
  /// A read of the frame at hand whose first batch is on the disk only.
  struct Miss {
    const group::Group* group;
    std::size_t position;
    std::uint32_t bytes_max;
  };
  std::vector<Miss> misses_;
  std::vector<Lack> lacks_;
  std::vector<Slice> slices_;               // of the reply at hand
  const HistoryAnswer* history_ = nullptr;  // if it comes from the archive
  std::vector<Slice> plain_slices_;
  codec::Decompressor decompressor_;
  bool windows_short_ = false;
  std::uint64_t answered_ = 0, answered_bytes_ = 0;
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::serving
