#include "tools/postgres/claim_file.h"

#include <fmt/format.h>

#include <fstream>
#include <string>

#include "tools/cli/files.h"

namespace sluice::postgres {
namespace {

namespace fs = std::filesystem;

constexpr const char* kClaim = "sluice.claim";
constexpr const char* kUnanswered = "sluice.unanswered";

}  // namespace

void write_claim_files(const fs::path& data_directory, Timeline claimed) {
  tools::write_text_file(data_directory / kClaim, fmt::format("{}\n", claimed.value()));
  tools::write_text_file(data_directory / kUnanswered, "");
}

void remove_claim_files(const fs::path& data_directory) {
  fs::remove(data_directory / kClaim);
  fs::remove(data_directory / kUnanswered);
}

bool is_waiting_standby(const fs::path& data_directory, std::string_view wal_file) {
  std::error_code error;
  if (!fs::exists(data_directory / "standby.signal", error)) return false;
  std::ifstream file(data_directory / kClaim);
  std::uint32_t claimed = 0;
  if (!(file >> claimed)) return true;
  // A promotion also looks whether there is a next timeline. What else is asked for on a later one
  // is of a standby that was made from the promoted server, with this file.
  const WalFile wanted = parse_wal_file(wal_file, 1u << 24);
  const std::uint32_t last = wanted.kind == WalFile::Kind::kHistory ? claimed + 1 : claimed;
  return wanted.timeline > Timeline(last);
}

void note_answer(const fs::path& data_directory) {
  std::error_code error;  // mostly there is no such file
  fs::remove(data_directory / kUnanswered, error);
}

bool is_answered(const fs::path& data_directory) {
  return !fs::exists(data_directory / kUnanswered);
}

}  // namespace sluice::postgres
