// `sluice etcd`: etcd's API on a cluster of Sluice.
#include <array>

#include "tools/cli/manual.h"
#include "tools/cli/program.h"
#include "tools/cli/version.h"
#include "tools/commands/etcd/import.h"
#include "tools/commands/etcd/serve.h"
#include "tools/node/option_groups.h"

namespace sluice::tools {
namespace {

constexpr auto kEtcdManual = std::to_array<CommandHelp>({
    {.name = "serve",
     .heading = "Commands",
     .examples = "sluice etcd serve --cluster-id kube --data-dir /srv/sluice --listen "
                 "10.0.0.1:7000 --listen-client-urls https://10.0.0.1:2379 --tls-dir "
                 "tls/node-1 --seeds "
                 "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000",
     .usual_options = "cluster-id data-dir listen seeds join listen-client-urls "
                      "advertise-client-urls name fsync tls-dir open metrics",
     .option_groups = kNodeOptionGroups},
    {.name = "import",
     .heading = "Commands",
     .examples = "sluice etcd import --from http://10.0.0.9:2379 --to http://10.0.0.1:2379\n"
                 "sluice etcd import --from-snapshot store.db --to http://10.0.0.1:2379"},
});

}  // namespace
}  // namespace sluice::tools

int main(int argc, char** argv) {
  using namespace sluice::tools;
  return run_program({.name = "sluice etcd",
                      .version = build_text(),
                      .description = "Serves the etcd API, for Kubernetes and other etcd clients.",
                      .commands = {make_etcd_serve_command, make_etcd_import_command},
                      .default_command = "serve",
                      .manual = kEtcdManual},
                     argc, argv);
}
