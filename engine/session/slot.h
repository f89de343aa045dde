// The memory in which an append goes to the session's thread, and its outcome comes back.
//
// A slot is used again and again, with its buffer and the state of its future. So an append
// allocates nothing once the session has had as many in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <vector>

#include "engine/session/append.h"
#include "engine/session/binding.h"
#include "engine/session/failures.h"
#include "engine/session/fenced_writer.h"

namespace sluice::session {

class Outcomes;

/// What a call counts for, beside its data.
inline constexpr std::uint64_t kCallBytes = 512;
/// A slot keeps a buffer up to this size.
inline constexpr std::size_t kSlotBytesMax = 4096;

/// The arguments of an append.
struct Request {
  GroupId group{};
  const std::shared_ptr<FencedWriter>* writer = nullptr;  // of a LogWriter's append
  std::span<const std::byte> data{};
  std::string* copy = nullptr;  // instead of `data`: the slot takes it
  const client::EntryOptions* options = nullptr;
  std::optional<std::span<const std::size_t>> sizes{};  // of append_many()
  const Error* refusal = nullptr;                       // it only stops `writer`, and costs nothing
};

class Slot final : public Append {
 public:
  enum class Answer : std::uint8_t { kIndex, kWritten, kIndexes, kTag };
  template <class T>
  using State = detail::FutureState<Outcome<T>>;

  /// Copies the arguments, on the caller's thread.
  void fill(const Request& request, const Caller& caller = this_caller());
  /// Call one of these two after fill(). `T` is Index, Written or a vector of indexes.
  template <class T>
  [[nodiscard]] Future<Outcome<T>> answer_by_future(const std::shared_ptr<Executor>& executor) {
    answer = std::is_same_v<T, Index>             ? Answer::kIndex
             : std::is_same_v<T, client::Written> ? Answer::kWritten
                                                  : Answer::kIndexes;
    auto& own = state<T>();
    if (!own || !own->renew()) own = std::make_shared<State<T>>();
    if (!own->executor) own->executor = executor;
    return Future<Outcome<T>>(own);
  }
  void answer_by_tag(std::uint64_t of_caller) {
    answer = Answer::kTag;
    result.tag = of_caller;
  }

  void succeed(const client::Written& written) override;
  void fail(Error error) override;
  [[nodiscard]] bool is_behind_failure() const override;
  /// Drops what the next append must not find, or what is too large to keep.
  void clear();
  /// The other thread has written this memory last.
  void prefetch_data() const;
  void prefetch_state() const;

  template <class T>
  [[nodiscard]] std::shared_ptr<State<T>>& state() {
    return std::get<std::shared_ptr<State<T>>>(states_);
  }

  Call call;
  GroupId group{};
  Answer answer{};
  std::uint64_t cost_bytes = 0;
  std::shared_ptr<FencedWriter> writer;  // nullptr: an append of the session
  std::unique_ptr<Error> refusal;
  Outcomes* outcomes = nullptr;  // set by Outcomes::expect()
  Binding::Result result;

 private:
  std::tuple<std::shared_ptr<State<Index>>, std::shared_ptr<State<client::Written>>,
             std::shared_ptr<State<std::vector<Index>>>>
      states_;
};

/// The slots without an append. Its owner has a lock around it.
class SlotPool {
 public:
  using Slots = std::vector<std::unique_ptr<Slot>>;

  /// Returns the slot that has rested longest, because its last future is most likely gone.
  [[nodiscard]] std::unique_ptr<Slot> take();
  /// Takes all of `slots`, and leaves those there that the pool does not need.
  void give_back(Slots& slots);

 private:
  std::deque<std::unique_ptr<Slot>> spare_;
  std::uint64_t spare_bytes_ = 0;
  std::size_t unused_ = 0;  // the lowest size of spare_ in this round
  std::uint32_t returns_ = 0;
};

}  // namespace sluice::session
