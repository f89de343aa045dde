// Numbers the entries of one group, so that each is appended once even if it is sent again.
//
// A Producer draws a random id, begins epochs and gives each entry a sequence. If an entry is not
// appended, the epoch ends: the entries behind it are refused, because the log has no gaps. Then
// wait for all outcomes, call begin() for the next epoch, and append the refused entries again.
// After begin() succeeds, no entry of the old epoch can enter the log any more. So an unknown entry
// is in the log by then, or it never will be.
//
//   producer.begin(client, kBegin);                    // then flush() and run_once(), as always
//
//   void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
//     if (tag == kBegin) producer.take_begin(outcome);
//     else producer.take(outcome);                     // and handle the outcome yourself
//     if (producer.can_begin()) producer.begin(client, kBegin);
//   }
//
// Each function lists its units, errors, thread and lifetime, in this order. A missing line means
// that there is nothing to say.
#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "engine/client/client.h"

#pragma GCC visibility push(default)
namespace sluice::client {

struct ProducerOptions {
  GroupId group{};
  std::uint32_t timeout_ms = 5000;  // for each call
  bool needs_epochs = false;        // has no effect: a producer always has epochs
};

/// Call all functions on the thread of the Client.
class Producer {
 public:
  enum class State : std::uint8_t {
    kIdle,       // call begin()
    kBeginning,  // wait for the outcome of begin()
    kOpen,       // call append()
    kBroken,     // an entry was not appended: wait for the other outcomes, then call begin()
    kFailed,     // begin() failed, see code(); call begin() to try again
  };
  using RandomId = std::function<std::uint64_t()>;

  /// Creates a producer. `random` returns 64 random bits.
  ///
  /// Lifetime  `random` is copied. The objects that it refers to must outlive the producer.
  Producer(const ProducerOptions& options, RandomId random);

  [[nodiscard]] State state() const { return state_; }
  /// Returns the error of the last begin(), or kOk.
  [[nodiscard]] Errc code() const { return code_; }
  /// Returns true if it is time for begin(): no epoch is open, and no outcome is outstanding. It
  /// returns false in state kFailed, so that a loop that calls begin() whenever it can will end.
  [[nodiscard]] bool can_begin() const;

  /// Begins the next epoch. Requires can_begin() or state kFailed.
  ///
  /// Errors    As the outcome in Events::on_append(). Pass it to take_begin().
  /// Lifetime  `client` must live until the outcome arrives.
  void begin(Client& client, std::uint64_t tag);
  void take_begin(const AppendOutcome& outcome);

  /// Appends an entry with the next sequence. Copies `data`. Requires state kOpen.
  ///
  /// Units     `data`: bytes, with the limit of Client::append().
  /// Errors    As the outcome in Events::on_append(). Pass it to take().
  /// Lifetime  `data` can be released on return.
  void append(Client& client, std::uint64_t tag, std::span<const std::byte> data,
              const Condition& condition = {});
  /// The same for an atomic batch (Client::append_atomic()). Each record takes a sequence.
  void append_atomic(Client& client, std::uint64_t tag, std::span<const std::byte> payload,
                     std::uint32_t records, Codec codec, const Condition& condition = {});
  void take(const AppendOutcome& outcome);

 private:
  void draw_id();
  [[nodiscard]] AppendOptions number(std::uint32_t count, const Condition& condition);

  const ProducerOptions options_;
  const RandomId random_;
  State state_ = State::kIdle;
  Errc code_ = Errc::kOk;
  ProducerId id_;
  ProducerEpoch epoch_;         // of the last begin()
  std::uint32_t failures_ = 0;  // failures of begin() in a row
  std::uint64_t outstanding_ = 0;
  Sequence next_;
};

}  // namespace sluice::client
#pragma GCC visibility pop
