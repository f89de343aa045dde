// The Client of a session, with a callback for each request instead of a tag.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "engine/client/client.h"
#include "engine/client/error.h"
#include "engine/io/io.h"
#include "engine/session/consumer.h"

namespace sluice::session {

using client::Batch;
using client::Error;
using client::Offset;
using client::Outcome;

/// Gets the outcome of a call, once, on the session's thread.
template <class T>
using Done = std::move_only_function<void(Outcome<T>)>;

/// Between a request that failed and the next try.
inline constexpr std::uint64_t kRetryMs = 100;

inline constexpr std::size_t kEntryBytesMax = 16u << 20;  // no cluster takes more

[[nodiscard]] std::unexpected<Error> refusal(Errc code, std::string message);
[[nodiscard]] Error offsets_are_private(GroupId group);
[[nodiscard]] inline std::string copy_of(std::span<const std::byte> data) {
  return std::string(std::string_view(reinterpret_cast<const char*>(data.data()), data.size()));
}
/// Returns "group 3".
[[nodiscard]] std::string name_of(GroupId group);
/// Returns a batch with copies of the entries that have data. The data is in one piece, as sluice.h
/// promises.
[[nodiscard]] Batch copy_entries(std::span<const client::Entry> entries, const Offset& offset);

/// A member of an object that can end before its requests do.
class Lifetime {
 public:
  /// Returns a function that calls `callback`, unless this object is gone.
  template <class Callback>
  [[nodiscard]] auto guard(Callback callback) const {
    return
        [alive = std::weak_ptr(alive_), call = std::move(callback)](const auto& outcome) mutable {
          if (!alive.expired()) call(outcome);
        };
  }

 private:
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
};

class Calls final : private client::Events {
 public:
  [[nodiscard]] Outcome<void> open(client::Options options, std::uint32_t timeout_ms);
  /// The same on the Io of the caller, such as that of the simulator. `io` outlives this object.
  [[nodiscard]] Outcome<void> open(client::Options options, std::uint32_t timeout_ms, io::Io& io);

  [[nodiscard]] io::Io& io() const { return *io_; }
  [[nodiscard]] client::Client& client() const { return *client_; }
  [[nodiscard]] std::uint32_t timeout_ms() const { return timeout_ms_; }
  [[nodiscard]] std::uint64_t now_ms() const { return io_->now_ns() / 1'000'000; }

  template <class Answer>
  using Callback = std::move_only_function<void(const Answer&)>;
  /// Returns the tag for one request whose outcome is an `Answer`. The tag owns the callback, so
  /// close the client before you destroy it: then each request has had its outcome.
  template <class Answer>
  [[nodiscard]] static std::uint64_t tag(Callback<Answer> callback) {
    return reinterpret_cast<std::uint64_t>(new Callback<Answer>(std::move(callback)));
  }

  void log_end(GroupId group, Callback<client::LogEndOutcome> callback) const;

  /// Errors about the group have this name from now on.
  void note_name(GroupId group, std::string name);
  /// Returns "group 3", or "group 3 (orders-wal)".
  [[nodiscard]] std::string name_of(GroupId group) const;

  /// Puts the code of a request for `group` into words.
  [[nodiscard]] std::unexpected<Error> explain(GroupId group, Errc code,
                                               bool unknown = false) const;
  /// The same for a request about `subject`, such as "the cluster".
  [[nodiscard]] std::unexpected<Error> explain(const std::string& subject, Errc code,
                                               bool unknown = false) const;
  /// The same for a request about the members. `changes`: it asked for a change.
  [[nodiscard]] std::unexpected<Error> explain(const client::MembersOutcome& outcome,
                                               bool changes) const;

 private:
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override;
  void on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) override;
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;
  void on_status(std::uint64_t tag, const client::NodeStatus& status) override;
  void on_members(std::uint64_t tag, const client::MembersOutcome& outcome) override;
  void on_transfer(std::uint64_t tag, const client::TransferOutcome& outcome) override;

  bool compresses_ = false;
  std::uint32_t timeout_ms_ = 0;
  std::map<GroupId, std::string> names_;
  std::unique_ptr<io::Io> own_io_;
  io::Io* io_ = nullptr;
  std::unique_ptr<client::Client> client_;
};

}  // namespace sluice::session
