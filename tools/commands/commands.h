// The subcommands of `sluice`.
#pragma once

#include <memory>

#include "tools/cli/command.h"

namespace sluice::tools {

[[nodiscard]] std::unique_ptr<Command> make_serve_command();
[[nodiscard]] std::unique_ptr<Command> make_kafka_command();
[[nodiscard]] std::unique_ptr<Command> make_append_command();
[[nodiscard]] std::unique_ptr<Command> make_read_command();
[[nodiscard]] std::unique_ptr<Command> make_replay_command();
[[nodiscard]] std::unique_ptr<Command> make_status_command();
[[nodiscard]] std::unique_ptr<Command> make_health_command();
[[nodiscard]] std::unique_ptr<Command> make_pipe_command();
[[nodiscard]] std::unique_ptr<Command> make_bench_command();
[[nodiscard]] std::unique_ptr<Command> make_tune_command();
[[nodiscard]] std::unique_ptr<Command> make_doctor_command();
[[nodiscard]] std::unique_ptr<Command> make_trim_command();
[[nodiscard]] std::unique_ptr<Command> make_acquire_command();
[[nodiscard]] std::unique_ptr<Command> make_leader_command();
[[nodiscard]] std::unique_ptr<Command> make_member_command();
[[nodiscard]] std::unique_ptr<Command> make_group_command();
[[nodiscard]] std::unique_ptr<Command> make_config_command();
[[nodiscard]] std::unique_ptr<Command> make_consumer_command();
[[nodiscard]] std::unique_ptr<Command> make_follow_command();
[[nodiscard]] std::unique_ptr<Command> make_standby_command();
[[nodiscard]] std::unique_ptr<Command> make_tls_command();
[[nodiscard]] std::unique_ptr<Command> make_access_command();
[[nodiscard]] std::unique_ptr<Command> make_user_command();
[[nodiscard]] std::unique_ptr<Command> make_init_command();
[[nodiscard]] std::unique_ptr<Command> make_upgrade_command();
[[nodiscard]] std::unique_ptr<Command> make_recover_command();
[[nodiscard]] std::unique_ptr<Command> make_salvage_command();
[[nodiscard]] std::unique_ptr<Command> make_inspect_command();
[[nodiscard]] std::unique_ptr<Command> make_backup_command();
[[nodiscard]] std::unique_ptr<Command> make_restore_command();
[[nodiscard]] std::unique_ptr<Command> make_copy_command();
[[nodiscard]] std::unique_ptr<Command> make_archive_command();
[[nodiscard]] std::unique_ptr<Command> make_topic_command();

}  // namespace sluice::tools
