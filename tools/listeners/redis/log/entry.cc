#include "tools/listeners/redis/log/entry.h"

#include "tools/listeners/redis/log/fields.h"

namespace sluice::redis {
namespace {

constexpr std::uint8_t kClaimKind = 1, kStreamKind = 2, kImportKind = 3;

}  // namespace

std::string encode(const Claim& claim) {
  std::string out;
  put_number(out, kFormatVersion);
  put_number(out, kClaimKind);
  put_number(out, claim.id);
  put_number(out, claim.term);
  put_number(out, claim.node);
  put_number(out, claim.databases);
  put_number(out, claim.settings);
  put_number(out, std::uint8_t{claim.has_password});
  put_text(out, claim.server);
  put_text(out, claim.address);
  return out;
}

std::string encode(const Piece& piece) {
  std::string out;
  out.reserve(Piece::kHeaderBytes + piece.bytes.size());
  put_number(out, kFormatVersion);
  put_number(out, piece.is_import ? kImportKind : kStreamKind);
  put_number(out, piece.id);
  put_number(out, piece.offset);
  put_number(out, std::uint8_t{piece.is_last});
  out += piece.bytes;
  return out;
}

std::optional<std::variant<Claim, Piece>> decode_entry(std::string_view entry) {
  FieldReader in(entry);
  if (in.number<std::uint8_t>() != kFormatVersion) return std::nullopt;
  const auto kind = in.number<std::uint8_t>();
  const auto id = in.number<std::uint64_t>();
  if (id == 0) return std::nullopt;
  if (kind == kClaimKind) {
    Claim claim{.id = id,
                .term = in.number<std::uint64_t>(),
                .node = in.number<std::uint32_t>(),
                .databases = in.number<std::uint32_t>(),
                .settings = in.number<std::uint64_t>(),
                .has_password = in.flag(),
                .server = std::string(in.text(Claim::kTextBytesMax)),
                .address = std::string(in.text(Claim::kTextBytesMax))};
    if (!in.ok() || !in.rest().empty()) return std::nullopt;
    return claim;
  }
  if (kind != kStreamKind && kind != kImportKind) return std::nullopt;
  const Piece piece{.id = id,
                    .offset = in.number<std::uint64_t>(),
                    .is_last = in.flag(),
                    .bytes = in.rest(),
                    .is_import = kind == kImportKind};
  if (!in.ok() || piece.bytes.empty()) return std::nullopt;
  return piece;
}

}  // namespace sluice::redis
