// sluice etcd import
#pragma once

#include <memory>

#include "tools/cli/command.h"

namespace sluice::tools {

[[nodiscard]] std::unique_ptr<Command> make_etcd_import_command();

}  // namespace sluice::tools
