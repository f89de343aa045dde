// sluice etcd serve: a node with ports for etcd's clients.
#pragma once

#include <memory>

#include "tools/cli/command.h"

namespace sluice::tools {

[[nodiscard]] std::unique_ptr<Command> make_etcd_serve_command();

}  // namespace sluice::tools
