#include "tests/raft/traces/words.h"

#include <fmt/format.h>

namespace sluice::raft {
namespace {

std::string end_of_log(Index last_index, Term last_term) {
  if (last_index == Index{}) return "My log is empty.";
  return fmt::format("My log ends with {}.", name_of(last_index, last_term));
}

std::string words(const VoteRequest& request) {
  const std::string question =
      request.pre_vote ? "Would you vote for me in term {}?{} {}" : "Vote for me in term {}.{} {}";
  return fmt::format(fmt::runtime(question), request.term.value(),
                     request.transfer ? " The leader asked me to take over." : "",
                     end_of_log(request.last_index, request.last_term));
}

std::string words(const VoteReply& reply) {
  const std::string doubt = reply.unproven ? " But I may have lost entries." : "";
  if (!reply.granted) return fmt::format("No. I am in term {}.", reply.term.value());
  if (reply.pre_vote) return "Yes, I would." + doubt;
  return fmt::format("You have my vote in term {}.", reply.term.value()) + doubt;
}

std::string words(const Entries& entries) {
  const AppendRequest& request = entries.request;
  const bool begins = request.prev_index == Index{};
  const std::string place = name_of(request.prev_index, request.prev_term);
  std::string said = fmt::format("I lead term {}. ", request.term.value());
  if (entries.batches.empty()) {
    said += begins ? "I have nothing to send." : fmt::format("Does your log have {}?", place);
  } else {
    said += begins ? "The log begins with " : fmt::format("After {} comes ", place);
    for (std::size_t i = 0; i < entries.batches.size(); ++i) {
      said += fmt::format("{}{} ({})", i == 0 ? "" : ", then ",
                          name_of(entries.batches[i].first_index, entries.batches[i].term),
                          entries.texts[i]);
    }
    said += ".";
  }
  if (request.commit_index == Index{}) return said;
  return said + fmt::format(" Committed: up to {}.", request.commit_index.value());
}

std::string words(const AppendReply& reply) {
  const std::string full = reply.disk_full ? " My disk is full." : "";
  if (!reply.rejected) {
    if (reply.match_index == Index{}) return "I follow you. My disk has no entry of yours." + full;
    return fmt::format("My disk has your log up to entry {}.", reply.match_index.value()) + full;
  }
  const std::string hint =
      reply.hint_index == Index{}
          ? "Begin with the first entry"
          : fmt::format("We may agree up to {}", name_of(reply.hint_index, reply.hint_term));
  return fmt::format("No, my log has another entry {} or none. {}.", reply.rejected_index.value(),
                     hint) +
         full;
}

std::string words(const LogStart& start) {
  return fmt::format("I lead term {}. My log begins after {}: what was before is deleted.",
                     start.term.value(), name_of(start.prev_index, start.prev_term));
}

std::string words(const Control& control) {
  using Kind = Control::Kind;
  switch (control.kind) {
    case Kind::kTimeoutNow:
      return "Take over: campaign now.";
    case Kind::kConfirm:
      return fmt::format("Am I still the leader in term {}?", control.term.value());
    case Kind::kConfirmed:
      return "Yes, I know of no newer term.";
    case Kind::kAskReadIndex:
      return "Up to which entry must I read, to see all that was acknowledged before now?";
    case Kind::kReadIndex:
      return fmt::format("Up to entry {}.", control.index.value());
    case Kind::kDecline:
      return "I do not take over now.";
    case Kind::kAskLeadership:
      return "I would like to lead.";
    case Kind::kRest:
      return fmt::format(
          "You have all entries up to {}, and they are committed. Rest: I send no "
          "heartbeats.",
          control.index.value());
    case Kind::kWake:
      return "I lead no more.";
    case Kind::kRollCall:
      return fmt::format("My log ends with entry {}, and I need no leader. And you?",
                         control.index.value());
    case Kind::kSameEnd:
      return "Mine too, and I need none either.";
    case Kind::kElect:
      return "I need a leader.";
    case Kind::kLogBegins:
      return fmt::format("My log begins at entry {}, or will soon.", control.index.value());
  }
  return "?";
}

}  // namespace

std::string name_of(Index index, Term term) {
  return fmt::format("entry {} of term {}", index.value(), term.value());
}

std::string in_words(const Message& message) {
  return std::visit([](const auto& said) { return words(said); }, message);
}

}  // namespace sluice::raft
