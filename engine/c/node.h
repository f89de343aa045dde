// The node behind the handle of sluice.h.
#pragma once

#include <memory>

#include "engine/c/sluice.h"
#include "engine/engine.h"

struct sluice_node {
  std::unique_ptr<sluice::Engine> engine;
};
