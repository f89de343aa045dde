// The entries by which nodes compare and repair their data. A note changes no data and no snapshot.
// So the Ledger refuses it.
//
//   version u8, kind u8, id of the takeover u64, node u32, round u64, offset u64, value u64, text
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/redis/log/entry.h"
#include "tools/listeners/redis/log/fields.h"

namespace sluice::redis {

struct Note {
  static constexpr std::size_t kTextBytesMax = 1000;

  enum class Kind : std::uint8_t {
    // From the primary of `takeover`. The index of a kPrepare names its round.
    kPrepare = 32,  // followers hold back the stream
    kFork,          // the primary has forked at `offset`; 0: it could not
    kDigest,        // its data had the digest `value` there
    // From `node`, about its own Redis.
    kSound,  // it has applied the log, and wants a comparison; with the `value` 1, at once
    kDiffers,
    kCannotApply,
    // `sluice redis recover`.
    kRecover,    // the request
    kSkipped,    // `text` describes a write at `offset`
    kRecovered,  // `node` serves, and has skipped `value` writes. Or `text` says why it does not.
    // From the primary on `node`, after such a kSound.
    kAnswer,  // `value` is 1 if a round comes, and 0 if the primary makes none
  };

  Kind kind{};
  std::uint64_t takeover = 0;
  std::uint32_t node = 0;
  std::uint64_t round = 0, offset = 0, value = 0;
  std::string text{};

  bool operator==(const Note&) const = default;
};

/// Cuts the text at Note::kTextBytesMax.
[[nodiscard]] inline std::string encode(const Note& note) {
  std::string out;
  put_number(out, kFormatVersion);
  put_number(out, static_cast<std::uint8_t>(note.kind));
  put_number(out, note.takeover);
  put_number(out, note.node);
  for (const std::uint64_t number : {note.round, note.offset, note.value}) put_number(out, number);
  put_text(out, std::string_view(note.text).substr(0, Note::kTextBytesMax));
  return out;
}

/// Returns nothing for other entries.
[[nodiscard]] inline std::optional<Note> decode_note(std::string_view entry) {
  FieldReader in(entry);
  if (in.number<std::uint8_t>() != kFormatVersion) return std::nullopt;
  const auto kind = static_cast<Note::Kind>(in.number<std::uint8_t>());
  if (kind < Note::Kind::kPrepare || kind > Note::Kind::kAnswer) return std::nullopt;
  Note note{.kind = kind,
            .takeover = in.number<std::uint64_t>(),
            .node = in.number<std::uint32_t>(),
            .round = in.number<std::uint64_t>(),
            .offset = in.number<std::uint64_t>(),
            .value = in.number<std::uint64_t>(),
            .text = std::string(in.text(Note::kTextBytesMax))};
  if (!in.ok() || !in.rest().empty()) return std::nullopt;
  return note;
}

}  // namespace sluice::redis
