// `sluice etcd`: etcd's API on a cluster of Sluice.
#include "tools/cli/program.h"
#include "tools/cli/version.h"
#include "tools/commands/etcd/import.h"
#include "tools/commands/etcd/serve.h"

int main(int argc, char** argv) {
  using namespace sluice::tools;
  return run_program({.name = "sluice etcd",
                      .version = build_text(),
                      .description = "Serves etcd's API, for Kubernetes and etcd's other clients.",
                      .commands = {make_etcd_serve_command, make_etcd_import_command},
                      .default_command = "serve"},
                     argc, argv);
}
