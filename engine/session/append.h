// One call that appends, as a Writer or a FencedWriter gets it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/client/intrusive_list.h"
#include "engine/session/data_path.h"
#include "engine/session/session.h"

namespace sluice::session {

class Writer;

/// Its maker keeps it until succeed() or fail(). One of them is called, once.
class Append : public Handler<client::AppendOutcome> {
 public:
  /// An entry of append_many().
  struct Part final : Handler<client::AppendOutcome> {
    Part(Append& call, std::size_t size) : of(&call), size_bytes(size) {}
    void take(const client::AppendOutcome& outcome) override;
    Append* of;
    std::size_t size_bytes;
  };
  struct Many {
    std::vector<Part> parts;       // their sizes add up to that of `data`
    std::vector<Index> indexes{};  // after a success: of all parts
    std::size_t appended = 0;      // the first entries; while some are open: all before a failure
    std::size_t open = 0;          // sent, and without an outcome
    Errc code = Errc::kOk;         // of the entry after the appended ones
    bool unknown = false;
  };
  struct IfLast {
    client::LastEntry wanted;
    /// For the leader. kNone: the term is not known, or a conflict is in doubt.
    client::Condition condition{};
  };

  /// A Writer sets only `first`.
  virtual void succeed(const client::Written& written) = 0;
  virtual void fail(Error error) = 0;
  /// A Writer asks this just before it sends: an earlier call may have failed since append().
  [[nodiscard]] virtual bool is_behind_failure() const { return false; }

  [[nodiscard]] std::span<const std::byte> bytes() const { return std::as_bytes(std::span(data)); }

  std::string data;
  std::unique_ptr<Many> many;  // these two are only for a Writer
  std::unique_ptr<IfLast> if_last;
  std::uint32_t records = 0;  // as in client::EntryOptions
  Codec codec{};

 private:
  friend class Writer;
  void take(const client::AppendOutcome& outcome) final;

  bool is_stopped_ = false;  // by an earlier failure: it is not sent, or not sent again
  Writer* writer_ = nullptr;
  client::Link<Append> link_;
  std::uint64_t deadline_ms_ = 0;
  std::uint64_t number_ = 0;  // among the calls of its Writer, from 0
};

/// Returns an append that frees itself, and then calls `done`.
[[nodiscard]] inline Append& single_append(std::string data, Done<client::Written> done) {
  struct Single final : Append {
    void succeed(const client::Written& written) override { end(written); }
    void fail(Error error) override { end(std::unexpected(std::move(error))); }
    void end(Outcome<client::Written> outcome) {
      Done<client::Written> last = std::move(on_end);
      delete this;
      last(std::move(outcome));
    }
    Done<client::Written> on_end;
  };
  auto* const made = new Single;
  made->data = std::move(data);
  made->on_end = std::move(done);
  return *made;
}

}  // namespace sluice::session
