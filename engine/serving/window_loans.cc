#include "engine/serving/window_loans.h"

#include <algorithm>
#include <utility>

namespace sluice::serving {

WindowLoans::~WindowLoans() {
  for (const auto& loan : loans_) {
    if (loan->window != nullptr) detach(*loan->window);
  }
}

std::shared_ptr<const void> WindowLoans::lend(storage::ReadWindow& window) {
  auto found = std::ranges::find(loans_, &window, &Loan::window);
  if (found == loans_.end()) {
    found = std::ranges::find_if(
        loans_, [](const auto& loan) { return loan->window == nullptr && loan->borrowers == 0; });
  }
  if (found == loans_.end()) {
    if (loans_.size() == kLoansMax) return nullptr;
    found = loans_.insert(loans_.end(), std::make_shared<Loan>());
  }
  const std::shared_ptr<Loan>& loan = *found;
  loan->window = &window;
  ++loan->borrowers;
  return {loan.get(), [loan](const void*) { --loan->borrowers; }};
}

void WindowLoans::detach(storage::ReadWindow& window) {
  const auto found = std::ranges::find(loans_, &window, &Loan::window);
  if (found == loans_.end()) return;
  Loan& loan = **found;
  loan.window = nullptr;
  if (loan.borrowers > 0) loan.buffer = window.exchange_buffer(std::move(loan.buffer));
}

}  // namespace sluice::serving
