// Json, for headers that only name it. Who makes or reads one includes tools/cli/json.h: the
// library is one of the largest headers that the commands use.
#pragma once

#include <nlohmann/json_fwd.hpp>

namespace sluice::tools {

/// Keys keep the order in which they were written.
using Json = nlohmann::ordered_json;

/// For lines of input. While Json parses an object, it searches the keys one by one, and copies the
/// values recursively. So a wide line would take minutes, and a deep one would overflow the stack.
using InputJson = nlohmann::json;

}  // namespace sluice::tools
