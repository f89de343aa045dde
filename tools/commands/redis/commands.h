// The commands of `sluice redis`.
#pragma once

#include <memory>

#include "tools/cli/command.h"

namespace sluice::tools {

[[nodiscard]] std::unique_ptr<Command> make_redis_serve_command();
[[nodiscard]] std::unique_ptr<Command> make_redis_import_command();
[[nodiscard]] std::unique_ptr<Command> make_redis_export_command();
[[nodiscard]] std::unique_ptr<Command> make_redis_recover_command();

}  // namespace sluice::tools
