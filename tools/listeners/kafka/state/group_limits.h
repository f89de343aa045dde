// The limit of all consumer groups, from format 3 on.
//
// Each group counts against one account: that of the first user who wrote to it, or without logins
// that of its oldest topic. The state itself refuses growth only when no byte is free. The
// coordinator stops a large account long before, so its thresholds are no part of the format.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/state/accounts.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class Codec;
class State;
struct StoredGroup;

inline constexpr std::size_t kSharedGroupBytesMax = std::size_t{1} << 30;

// The fills of an account (accounts.h) at which something changes.
inline constexpr double kFillExpires = 0.25;  // its groups go after 7 idle days
inline constexpr double kFillWarns = 0.5;
inline constexpr double kFillRefusesNew = 1;
inline constexpr double kFillRefusesGrowth = 2;

namespace command {

struct Commit;

/// Moves a group to the account of a user, unless it is in that of a user. It has no term.
struct ClaimGroup {
  std::string group;
  std::string user;
};

}  // namespace command

void code(Codec& codec, command::ClaimGroup& value);

[[nodiscard]] std::string account_of_user(std::string_view user);
/// Returns the user of an account, or an empty name if it belongs to none.
[[nodiscard]] std::string_view user_of_account(std::string_view account);
/// Returns the account of a stored group after a change of its offsets.
[[nodiscard]] std::string account_of_group(const State& state, const StoredGroup& group);

/// Returns true if a commit makes its group larger. `group` is nullptr if it does not exist.
[[nodiscard]] bool adds_bytes(const command::Commit& commit, const StoredGroup* group);

/// Returns true if the account of a group lets it begin or grow. `user` is empty without a login.
/// `oldest` is the oldest topic of a commit, and nullptr for a join.
[[nodiscard]] bool has_room(const State& state, std::string_view group, std::string_view user,
                            const Topic* oldest = nullptr);

/// Returns a sentence for the operator if a limit is near, or an empty text.
[[nodiscard]] std::string limit_warning(const State& state);
[[nodiscard]] std::string limit_warning(const Accounts& accounts, std::string_view subject);

}  // namespace sluice::kafka
