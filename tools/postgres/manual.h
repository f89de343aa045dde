// The order of the commands in the help of `sluice postgres`, and their examples.
#pragma once

#include <array>

#include "tools/cli/manual.h"

namespace sluice::postgres {

inline constexpr auto kManual = std::to_array<tools::CommandHelp>({
    {.name = "receive",
     .heading = "Protect a server",
     .examples = "sluice postgres receive --cluster-id orders --dbname 'host=db1 user=postgres'"},
    {.name = "backup",
     .heading = "Protect a server",
     .examples = "sluice postgres backup --cluster-id orders --dbname 'host=db1 user=postgres'"},
    {.name = "check",
     .heading = "Protect a server",
     .examples = "sluice postgres check --cluster-id orders --dbname 'host=db1 user=postgres'"},
    {.name = "expire",
     .heading = "Protect a server",
     .examples = "sluice postgres expire --keep 7 --cluster-id orders"},
    {.name = "restore",
     .heading = "Restore or fail over",
     .examples = "sluice postgres restore /srv/pg --take-over --cluster-id orders"},
    {.name = "claim",
     .heading = "Restore or fail over",
     .examples = "sluice postgres claim --pgdata /srv/standby --cluster-id orders"},
    {.name = "wal-get",
     .heading = "Restore or fail over",
     .examples = "sluice postgres wal-get %f %p --cluster 10.0.0.1:7000 --cluster-id orders"},
});

}  // namespace sluice::postgres
