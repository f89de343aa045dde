// Lets a client on a shard's thread (LocalOptions::shard) serve its own sockets in the shard's
// loop. A request then goes from its socket into the log, and its answer back, without a switch of
// threads.
//
// The shard's loop runs the handlers of the client's operations. Like events, they must be short,
// and must neither block nor throw. A handler asks for LocalEvents::on_turn() with
// LocalClient::call(), which costs no system call on this thread.
//
// No operation may be pending when the Io ends. So register an io::Tenant. Its on_io_end() runs on
// the shard's thread after the last event, and only there may the client call Io::run_once().
// Engine::wait() waits for it. To leave earlier, cancel the operations, wait for their handlers,
// and remove the tenant.
#pragma once

#include "engine/io/io.h"
#include "engine/local/local_client.h"

#pragma GCC visibility push(default)
namespace sluice {

/// Returns the Io of the shard that is the client's home. nullptr: the client has another home, or
/// the shard had ended before the client was made. Otherwise on_turn() runs at least once.
///
/// Thread    Any. Use the Io only on the shard's thread.
/// Lifetime  Until the shard's thread ends.
[[nodiscard]] io::Io* shard_io(const LocalClient& client);

}  // namespace sluice
#pragma GCC visibility pop
