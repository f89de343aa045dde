#include "tools/listeners/redis/proxy/session.h"

#include <algorithm>
#include <chrono>

#include "tools/listeners/redis/child/resp.h"
#include "tools/listeners/redis/child/settings.h"
#include "tools/listeners/redis/log/reserve.h"

namespace sluice::redis {
namespace {

using Part = CommandQueue::Part;

constexpr std::uint64_t kBatchScriptsMax = 128, kBatchBytes = 4u << 20;

constexpr std::string_view kOk = "+OK\r\n";
constexpr std::string_view kUnblocked = "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";

constexpr std::string_view kNoSpace =
    "NOSPACE the cluster's disks are full, so only reads and deletions run: delete data, or add "
    "space";
constexpr std::string_view kLargeDeletion =
    "NOSPACE the cluster's disks are full, and this deletion is too long: name fewer keys at once";
constexpr std::string_view kNoKill =
    "ERR CLIENT KILL cannot run in a transaction, or after a subscription, a push or CLIENT REPLY";
constexpr std::string_view kNoCopy =
    "ERR Valkey 9 replicates COPY wrongly if a hash has an expired field: use DUMP and RESTORE";
constexpr std::string_view kNoSort =
    "ERR each node would store the ties of SORT with BY and ALPHA in another order: leave STORE "
    "out, and RPUSH the result";
constexpr std::string_view kMayNotKill =
    "-NOPERM this user has no permissions to run the 'client|kill' command\r\n";

std::uint64_t steady_ns() {
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(now.count());
}

bool is_script(std::string_view name) {
  return name == "eval" || name == "evalsha" || name == "fcall";
}

bool is_subcommand(const Framer& command, std::string_view word) {
  return std::ranges::equal(command.argument(), word, {}, Framer::lowered);
}

/// Returns nothing if the command is malformed.
std::vector<std::string> words_of(std::string_view command) {
  if (!command.starts_with('*')) return split_setting(command).value_or(std::vector<std::string>());
  std::vector<std::string> words;
  Value array;
  if (parse_value(command, array) != Parsed::kWhole) return words;
  for (Value& word : array.items) words.push_back(std::move(word.text));
  return words;
}

/// Only ALPHA leaves equal weights in the order of a hash table, which each process seeds itself.
bool stores_ties(const std::vector<std::string>& sort) {
  bool has_weights = false, is_alpha = false, stores = false;
  for (std::size_t at = 2; at < sort.size(); ++at) {
    const auto is = [&](std::string_view keyword) {
      return std::ranges::equal(sort[at], keyword, {}, Framer::lowered);
    };
    is_alpha |= is("alpha");
    stores |= is("store");
    has_weights |= is("by") && at + 1 < sort.size() && sort[at + 1].contains('*');
    if (is("store") || is("by") || is("get")) ++at;
  }
  return has_weights && is_alpha && stores;
}

}  // namespace

Session::Session(std::shared_ptr<Shared> shared, Endpoints endpoints)
    : shared_(std::move(shared)), endpoints_(std::move(endpoints)) {}

Session::~Session() {
  end_login(/*is_wrong=*/true);
  shared_->clients.erase(id_);
}

// Unlike CLIENT ID, both commands also run beside a slow script.
std::string Session::opening() const {
  return encode_command({"HELLO", "2", "AUTH", kNodeUser, shared_->password}) +
         encode_command({"RESET"});
}

// --- commands ----------------------------------------------------------------------------------

void Session::add_commands(std::string_view bytes, bool has_replies) {
  if (!has_replies && matcher_.is_idle() && !commands_.has_part()) {
    batch_scripts_ = awaited_role_ = 0;
    batch_max_ = std::min(batch_max_, kFirstBatch);  // The next scripts may write far more.
  }
  received_bytes_ += bytes.size();
  commands_.add(bytes);
}

void Session::take_commands(std::string& out, bool awaits_replies) {
  for (Part part; (part = commands_.front()) != Part::kNone; commands_.pop()) {
    // Until its id is known, the connection may have the node's rights.
    if (id_ == 0 || killing_ != Killing::kNo) return;
    if (login_ && awaits_replies) return;
    if (part == Part::kMalformed) {
      // Redis skips an array without words, and then it could run any write or login.
      pass(out, shared_->is_full || shared_->guards_passwords ? "*?\r\n" : commands_.bytes());
    } else if (part == Part::kRest) {
      if (!drops_rest_) pass(out, commands_.bytes());
    } else {
      const std::string_view name = commands_.command().name();
      if ((is_script(name) || name.contains('.')) && !admits_script(awaits_replies)) return;
      begin_command(out);
    }
  }
}

/// A batch waits until ROLE has shown what the one before has written. Only then can the proxy
/// know that the log is behind. The batches grow as long as they write little.
bool Session::admits_script(bool awaits_replies) {
  if (batch_scripts_ == batch_max_) {
    if (awaits_replies && !matcher_.is_idle() && !matcher_.is_lost()) return false;
    if (awaited_role_ == 0) {
      awaited_role_ = shared_->roles_asked + 1;
      shared_->wants_role = true;
    }
    if (shared_->roles_answered < awaited_role_) return false;
    const std::uint64_t fitting = batch_max_ * kBatchBytes / (shared_->offset - batch_offset_ + 1);
    batch_max_ = std::clamp<std::uint64_t>(fitting, 1, std::min(2 * batch_max_, kBatchScriptsMax));
    batch_scripts_ = awaited_role_ = 0;
  }
  if (batch_scripts_++ == 0) batch_offset_ = shared_->offset;
  return true;
}

void Session::begin_command(std::string& out) {
  const Framer& command = commands_.command();
  const std::string_view name = command.name();
  drops_rest_ = false;
  if ((shared_->is_full || is_in_transaction_) && is_write()) {
    const std::string_view refusal = refusal_of_write();
    if (shared_->is_full && !refusal.empty()) return refuse(out, refusal);
    transaction_grows_ |= !refusal.empty();
  }
  if (auto user = user_of_login()) return begin_login(out, std::move(*user));
  if (name == "copy" && shared_->refuses_copy) return refuse(out, kNoCopy);
  if (name == "sort" && stores_ties(words_of(commands_.bytes()))) return refuse(out, kNoSort);
  if (name == "client") {
    if (is_subcommand(command, "kill")) return begin_kill(out);
    if (is_subcommand(command, "list") || is_subcommand(command, "info"))
      return pass(out, commands_.bytes(), Edit::Kind::kAddresses);
  } else if (name == "multi") {
    if (!std::exchange(is_in_transaction_, true)) transaction_grows_ = false;
  } else if (name == "exec" || name == "discard" || name == "reset") {
    const bool grows = std::exchange(is_in_transaction_, false) && transaction_grows_;
    if (grows && shared_->is_full && name == "exec") {
      drops_rest_ = true;
      return pass(out, encode_command({"EXEC", "NOSPACE"}), Edit::Kind::kAbort, kNoSpace);
    }
  }
  has_quit_ |= name == "quit";
  has_subscribed_ |= name.ends_with("subscribe");
  pass(out, commands_.bytes());
}

/// Redis first checks the client's rights, by the command that stands for CLIENT KILL (acl.h).
void Session::begin_kill(std::string& out) {
  if (is_in_transaction_ || matcher_.is_lost()) return refuse(out, kNoKill);
  kill_ = words_of(commands_.bytes());
  killing_ = Killing::kAsksRedis;
  drops_rest_ = true;
  pass(out, encode_command({"CLIENT", "UNPAUSE"}), Edit::Kind::kKill);
}

/// Returns nothing if the command checks no password, and "" if it may do so for any user.
std::optional<std::string> Session::user_of_login() const {
  const Framer& command = commands_.command();
  const std::string_view name = command.name();
  if (!shared_->guards_passwords || command.is_empty_line()) return std::nullopt;
  if (!ReplyMatcher::is_plain(name)) return "";
  if (name != "auth" && name != "hello") return std::nullopt;
  if (!command.is_between_messages()) return "";
  const std::vector<std::string> words = words_of(commands_.bytes());
  if (words.empty()) return "";
  if (name == "auth") return words.size() > 2 ? words[1] : "default";
  std::optional<std::string> user;
  for (std::size_t at = 2; at + 2 < words.size(); ++at) {
    // NOLINTNEXTLINE(readability-redundant-string-cstr): Redis compares up to a zero byte
    const std::string_view option = words[at].c_str();
    if (!std::ranges::equal(option, std::string_view("auth"), {}, Framer::lowered)) continue;
    user = user ? "" : words[at + 1];
  }
  return user;
}

void Session::begin_login(std::string& out, std::string user) {
  static const std::string refusal = "ERR " + std::string(access::Guesses::kRefusal);
  if (!shared_->guesses.admits(endpoints_.client, user, steady_ns())) return refuse(out, refusal);
  const bool is_whole = commands_.command().is_between_messages();
  const std::string_view command = is_whole ? commands_.bytes() : std::string_view();
  if (login_ || matcher_.is_lost() || user.empty()) {
    shared_->guesses.note_wrong(endpoints_.client, user, steady_ns(), command);
    return pass(out, commands_.bytes());
  }
  login_ = Login{std::move(user), std::string(command)};
  pass(out, commands_.bytes(), Edit::Kind::kLogin);
}

void Session::end_login(bool is_wrong) {
  if (login_ && is_wrong)
    shared_->guesses.note_wrong(endpoints_.client, login_->user, steady_ns(), login_->command);
  login_.reset();
}

/// True if the command can add to the replication stream.
bool Session::is_write() const {
  const Framer& command = commands_.command();
  const std::string_view name = command.name();
  if (command.is_empty_line()) return false;
  if (!ReplyMatcher::is_plain(name) || is_script(name) || shared_->writes.contains(name))
    return true;
  if (name == "publish" || name == "spublish" || name == "pfcount") return true;
  // A module need not give its commands a category.
  if (name.contains('.')) return !shared_->reads.contains(name);
  std::string subcommand = std::string(name) + '|';
  for (const char c : command.argument()) subcommand += Framer::lowered(c);
  return shared_->writes.contains(subcommand);
}

/// Returns why full disks refuse this write, if they do.
std::string_view Session::refusal_of_write() const {
  const Framer& command = commands_.command();
  if (!is_deletion(command.name(), command.argument())) return kNoSpace;
  // It must fit into one piece. An inline command grows by up to four times in the stream.
  const std::size_t size_bytes = commands_.bytes().size();
  const std::size_t stream_bytes = commands_.bytes().starts_with('*') ? size_bytes : 4 * size_bytes;
  const bool fits =
      size_bytes < CommandQueue::kWholeBytesMax && stream_bytes <= shared_->piece_bytes_max;
  return fits ? std::string_view() : kLargeDeletion;
}

void Session::refuse(std::string& out, std::string_view why) {
  drops_rest_ = true;
  pass(out, encode_command({"REFUSED", std::string(why)}), Edit::Kind::kRefusal, why);
}

void Session::pass(std::string& out, std::string_view bytes) {
  matcher_.on_commands(bytes);
  out += bytes;
}

void Session::pass(std::string& out, std::string_view bytes, Edit::Kind kind,
                   std::string_view why) {
  if (!matcher_.is_lost()) edits_.push_back({matcher_.sent() + 1, kind, why});
  pass(out, bytes);
}

// --- replies -----------------------------------------------------------------------------------

std::string_view Session::take_replies(std::string_view bytes, std::string& room) {
  if (id_ != 0 && edits_.empty() && replies_.empty() && !sends_quit_) {
    matcher_.on_replies(bytes);
    return bytes;
  }
  replies_.append(bytes);
  if (id_ == 0) read_opening(room);
  if (id_ != 0) edit_replies(room);
  return room;
}

/// Without the two expected replies, the client's commands never pass.
void Session::read_opening(std::string& out) {
  std::string_view rest = replies_.view();
  Value hello, reset;
  if (parse_value(rest, hello) != Parsed::kWhole) return;
  if (hello.is_error()) {  // such as that of `maxclients`
    out += '-' + hello.text + "\r\n";
    return replies_.consume(replies_.size() - rest.size());
  }
  if (parse_value(rest, reset) != Parsed::kWhole || reset.text != "RESET") return;
  replies_.consume(replies_.size() - rest.size());
  for (std::size_t at = 0; at < hello.items.size(); at += 2) {
    if (hello.at(at).text == "id") id_ = static_cast<std::uint64_t>(hello.at(at + 1).number);
  }
  shared_->clients[id_] = endpoints_;
}

void Session::edit_replies(std::string& out) {
  while (next_edit_ < edits_.size() && !matcher_.is_lost() && !reply_.is_lost()) {
    if (replies_.empty() || killing_ > Killing::kAsksRedis) return;
    const Edit edit = edits_[next_edit_];
    if (matcher_.answered() + 1 < edit.number) {
      const std::size_t size_bytes = matcher_.take_one_reply(replies_.view());
      out += replies_.view().substr(0, size_bytes);
      replies_.consume(size_bytes);
      continue;
    }
    std::string_view rest = replies_.view().substr(scanned_);
    const bool has_ended = reply_.take(rest);
    scanned_ = replies_.size() - rest.size();
    if (!has_ended && !reply_.is_lost()) return;
    if (!has_ended) break;
    emit(out, edited(edit, replies_.view().substr(0, scanned_)));
    replies_.consume(std::exchange(scanned_, 0));
    ++next_edit_;
  }
  end_login(/*is_wrong=*/true);
  edits_ = {};
  next_edit_ = scanned_ = 0;
  reply_ = Framer(Framer::Source::kReplies);
  if (killing_ == Killing::kAsksRedis) killing_ = Killing::kNo;
  if (killing_ != Killing::kNo) return;
  const std::size_t kept = sends_quit_ ? kUnblocked.size() + kOk.size() : 0;
  const std::size_t size_bytes = replies_.size() - std::min(replies_.size(), kept);
  emit(out, replies_.view().substr(0, size_bytes));
  replies_.consume(size_bytes);
}

std::string Session::edited(const Edit& edit, std::string_view reply) {
  switch (edit.kind) {
    case Edit::Kind::kAddresses:
      return with_real_addresses(reply, shared_->clients);
    case Edit::Kind::kKill:
      killing_ = reply == kOk ? Killing::kAllowed : Killing::kNo;
      if (reply.starts_with("-NOPERM ")) return std::string(kMayNotKill);
      return killing_ == Killing::kNo ? std::string(reply) : std::string();
    case Edit::Kind::kRefusal:
      return '-' + std::string(edit.why) + "\r\n";
    case Edit::Kind::kAbort:
      return "-EXECABORT Transaction discarded because of: " + std::string(edit.why) + "\r\n";
    case Edit::Kind::kLogin:
      end_login(reply.starts_with("-WRONGPASS") || reply.starts_with("+QUEUED"));
      return std::string(reply);
  }
  return {};
}

void Session::emit(std::string& out, std::string_view bytes) {
  matcher_.on_replies(bytes);
  out += bytes;
}

std::optional<std::vector<std::string>> Session::take_kill() {
  if (killing_ != Killing::kAllowed) return std::nullopt;
  killing_ = Killing::kRuns;
  return std::move(kill_);
}

std::string Session::answer_kill(std::string reply) {
  killing_ = Killing::kNo;
  matcher_.on_replies(reply);
  edit_replies(reply);
  return reply;
}

// --- the end -----------------------------------------------------------------------------------

std::string_view Session::leave() {
  sends_quit_ = id_ != 0 && !matcher_.is_idle() && !has_quit_ && !commands_.is_inside_command();
  commands_ = {};
  return sends_quit_ ? "*1\r\n$4\r\nQUIT\r\n" : "";
}

bool Session::may_hang_up() const {
  return !sends_quit_ && (matcher_.is_idle() || (matcher_.is_lost() && !has_quit_));
}

std::string Session::take_last_replies() {
  std::string out;
  std::string_view rest = replies_.view();
  if (id_ == 0 || killing_ > Killing::kAsksRedis) return out;
  if (sends_quit_ && rest.ends_with(kOk)) rest.remove_suffix(kOk.size());
  // A client that was still blocked sees only the end of its connection, and so connects again.
  const bool was_blocked = sends_quit_ && rest.ends_with(kUnblocked);
  emit(out, rest.substr(0, rest.size() - (was_blocked ? kUnblocked.size() : 0)));
  if (was_blocked && matcher_.is_inside_reply()) emit(out, kUnblocked);  // it is data
  replies_.consume(replies_.size());
  return out;
}

}  // namespace sluice::redis
