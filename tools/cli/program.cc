#include "tools/cli/program.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <exception>
#include <iostream>
#include <memory>
#include <system_error>

#include "tools/cli/errors.h"
#include "tools/cli/help_format.h"
#include "tools/cli/nearest.h"
#include "tools/cli/output_writer.h"
#include "tools/cli/self_description.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

struct Subcommand {
  std::unique_ptr<Command> command;
  std::unique_ptr<OptionSet> options;
  CLI::App* app = nullptr;
};

/// Declaring the options of all commands adds milliseconds to each start. They are only
/// needed to describe the program, and for a file of options, which several commands may share.
bool needs_options_of(const std::string& command, const std::vector<std::string>& arguments) {
  return arguments.empty() || arguments.front() == command || arguments.front().starts_with("-") ||
         std::ranges::any_of(arguments,
                             [](const auto& one) { return one.starts_with("--config"); });
}

std::vector<Subcommand> declare_all(CLI::App& app, const Program& program,
                                    const std::vector<std::string>& arguments) {
  std::vector<Subcommand> all;
  for (const auto make : program.commands) {
    Subcommand& one = all.emplace_back();
    one.command = make();
    one.app = app.add_subcommand(one.command->name(), one.command->summary());
    one.options = std::make_unique<OptionSet>(*one.app);
    one.app->group("Commands");
    if (needs_options_of(one.app->get_name(), arguments)) one.command->declare(*one.options);
  }
  return all;
}

/// One line, whatever a library or another machine wrote.
int report(const std::string& who, std::string what, int status) {
  constexpr std::size_t kLineBytesMax = 16u << 10;
  std::ranges::replace_if(what, [](char c) { return c == '\n' || c == '\t'; }, ' ');
  what = printable(what, kLineBytesMax);
  // Not by fmt::print(), which throws if stderr is gone.
  (void)std::fputs(fmt::format("{}: {}\n", who, what).c_str(), stderr);
  return status;
}

int report(const std::string& who, const OutputFailure& error) {
  return error.quiet ? kExitFailure : report(who, error.what(), kExitFailure);
}

/// A first argument that is no command. CLI11 would only say that one is missing.
void check_command(const CLI::App& app, const std::string& first) {
  if (first.starts_with("-")) {
    if (app.get_option_no_throw(first) != nullptr) return;
    throw UsageError(fmt::format("{} stands where a command is expected (see {} --help)", first,
                                 app.get_name()));
  }
  std::vector<std::string> names;
  for (const CLI::App* one : app.get_subcommands({})) names.push_back(one->get_name());
  if (std::ranges::find(names, first) != names.end()) return;
  throw UsageError(fmt::format("\"{}\" is no command{} (see {} --help)", first,
                               did_you_mean(first, names), app.get_name()));
}

/// `sluice help` and `sluice help COMMAND` are other words for --help.
std::vector<std::string> arguments_of(int argc, char** argv) {
  std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.empty() || arguments.front() != "help") return arguments;
  arguments.erase(arguments.begin());
  arguments.emplace_back("--help");
  return arguments;
}

/// The arguments that CLI11 did not expect, as it lists them: only the first mistake counts, since
/// its value comes beside it.
std::string mistake_in(const OptionSet& options, const CLI::App& app) {
  const std::vector<std::string> extras = app.remaining();
  const auto option =
      std::ranges::find_if(extras, [](const std::string& one) { return one.starts_with("-"); });
  return options.mistake_in(option != extras.end() ? *option : extras.front());
}

/// Prints the text of --help or --version.
int print_help(const CLI::App& app, const CLI::ParseError& error) {
  const int status = app.exit(error);
  std::cout.flush();
  return std::cout ? status : report("sluice", OutputFailure(errno));
}

/// A stream that was closed before the start would give its number to the next file, and results
/// would go there. So the number is taken, by a file that refuses what the stream is for.
void hold_standard_streams() {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(fd, F_GETFD) < 0)
      (void)::open("/dev/null", fd == STDOUT_FILENO ? O_RDONLY : O_WRONLY);
  }
}

/// Runs `work`, whose result is an exit status, and makes sure that what it printed was written.
template <class Work>
int run_and_flush(Work work) {
  try {
    const int status = work();
    flush_output();
    return status;
  } catch (const std::system_error& error) {
    if (std::ferror(stdout) != 0) throw OutputFailure(error.code().value());  // of fmt::print()
    throw;
  }
}

}  // namespace

int run_program(const Program& program, int argc, char** argv) {
  hold_standard_streams();
  CLI::App app(program.description);
  app.name(program.name);
  app.formatter(make_help_format(program.manual));
  app.require_subcommand(1);
  app.set_version_flag("--version", "sluice " + program.version);
  std::vector<std::string> arguments = arguments_of(argc, argv);
  const bool only_parses = !arguments.empty() && arguments.front() == "--parse-only";
  if (only_parses) arguments.erase(arguments.begin());
  std::vector<Subcommand> all = declare_all(app, program, arguments);
  for (const auto& [name, summary] : program.others)
    app.add_subcommand(name, summary)->group("Commands");
  std::string footer =
      fmt::format("'{} COMMAND --help' explains a command and its options.", program.name);
  if (!program.default_command.empty())
    footer += fmt::format(" Options without a command run '{}'.", program.default_command);
  app.footer(footer);
  const auto chosen = [&]() -> Subcommand* {
    const auto found = std::ranges::find_if(all, [](const auto& one) { return one.app->parsed(); });
    return found == all.end() ? nullptr : &*found;
  };
  const auto who = [&] {
    const Subcommand* one = chosen();
    return one == nullptr ? program.name : fmt::format("{} {}", program.name, one->command->name());
  };
  try {
    if (arguments.empty()) {
      std::cerr << app.help();
      return kExitUsage;
    }
    if (!program.default_command.empty() && arguments.size() > 1 && arguments[0] == "--complete" &&
        arguments[1].starts_with("-"))
      arguments.insert(arguments.begin() + 1, program.default_command);
    if (const auto status = describe_itself(app, program.manual, program.version, arguments))
      return run_and_flush([&] { return *status; });
    if (!program.default_command.empty() && arguments.front().starts_with("-") &&
        app.get_option_no_throw(arguments.front()) == nullptr)
      arguments.insert(arguments.begin(), program.default_command);
    check_command(app, arguments.front());
    std::ranges::reverse(arguments);  // as CLI11 wants them
    app.parse(std::move(arguments));
    chosen()->options->resolve();
    if (only_parses) return kExitOk;
    return run_and_flush([&] { return chosen()->command->run(*chosen()->options); });
  } catch (const CLI::ExtrasError& error) {
    const Subcommand* const one = chosen();
    const std::string what = one == nullptr || one->app->remaining().empty()
                                 ? error.what()
                                 : mistake_in(*one->options, *one->app);
    return report(who(), fmt::format("{} (see {} --help)", what, who()), kExitUsage);
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return print_help(app, error);
    return report(who(), fmt::format("{} (see {} --help)", error.what(), who()), kExitUsage);
  } catch (const UsageError& error) {
    return report(who(), error.what(), kExitUsage);
  } catch (const OutputFailure& error) {
    return report(who(), error);
  } catch (const std::exception& error) {
    return report(who(), error.what(), kExitFailure);
  }
}

}  // namespace sluice::tools
