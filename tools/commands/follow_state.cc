#include "tools/commands/follow_state.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/json.h"
#include "tools/system/atomic_file.h"

namespace sluice::tools {

FollowState::FollowState(std::string path) : path_(std::move(path)) {
  if (path_.empty()) return;
  std::error_code error;
  // A file that cannot be written must show before the first entry is printed.
  if (!std::filesystem::exists(path_, error)) save();
  const auto text = read_text_file(path_);
  if (!text) throw Failure("cannot read " + path_);
  const Json all = Json::parse(*text, nullptr, /*allow_exceptions=*/false);
  const auto is_checkpoint = [](const Json& value) {
    return value.is_array() && value.size() == 3 &&
           std::all_of(value.begin(), value.end(),
                       [](const Json& part) { return part.is_number_unsigned(); });
  };
  if (!all.is_object() || !std::all_of(all.begin(), all.end(), is_checkpoint))
    throw Failure(path_ + " is not of the form {\"NAME\": [INDEX, TERM, SEQUENCE], ...}");
  for (const auto& [name, parts] : all.items()) {
    checkpoints_[name] = {Index(parts[0].get<std::uint64_t>()), Term(parts[1].get<std::uint64_t>()),
                          Sequence(parts[2].get<std::uint64_t>())};
  }
}

void FollowState::save() const {
  if (path_.empty()) return;
  std::string text = "{";
  for (const auto& [name, at] : checkpoints_) {
    text += (text.size() == 1 ? "\n" : ",\n") + Json(name).dump() + ": " +
            Json::array({at.index.value(), at.term.value(), at.sequence.value()}).dump();
  }
  try {
    system::AtomicFile file(path_);
    file.write(text + "\n}\n");
    file.publish();
  } catch (const std::runtime_error& error) {
    throw Failure(error.what());
  }
}

}  // namespace sluice::tools
