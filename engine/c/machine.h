// A sluice_machine as a StateMachine.
#pragma once

#include <memory>

#include "engine/c/sluice.h"
#include "engine/replica/state_machine.h"

namespace sluice::c {

/// Throws Failure if a function is missing.
[[nodiscard]] std::unique_ptr<StateMachine> make_machine(const sluice_machine& functions);

}  // namespace sluice::c
