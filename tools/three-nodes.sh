# shellcheck shell=bash
# The common part of the scripts that tools/quickstart runs for --kafka, --etcd and --redis: three nodes on this
# machine, until Ctrl-C. A script defines these, includes this file, and calls start_nodes with its arguments.
#
#   protocol        kafka: the option for the clients' ports is --kafka-ports
#   client_ports    their defaults
#   usage           prints --help
#   node_command I  sets the array `command` to the command and its own options for node I, from 0 to 2
#   serves          succeeds when the cluster takes clients
: "${protocol:?}" "${client_ports:?}"

fail() {
  printf 'three-nodes: %s\n' "$*" >&2
  exit "${status:-1}"
}

stop_nodes() {
  trap '' INT TERM HUP
  kill "${nodes[@]}" 2>/dev/null || true
  wait
  rm -rf "$directory"
}

nodes_listen() {
  local i
  for i in 0 1 2; do
    kill -0 "${nodes[i]}" 2>/dev/null || fail "node $((i + 1)) did not start: $(tail -n 1 "$directory/node-$((i + 1)).log")"
    grep -q 'listens on' "$directory/node-$((i + 1)).log" || return 1
  done
}

# Sets sluice, cluster, client_ports, directory and nodes.
start_nodes() {
  [[ ${1:---help} != --help ]] || { usage && exit 0; }
  sluice=$(realpath -- "$1")
  shift
  local ports=(7001 7002 7003) options=() command=() i
  while (($# > 0)); do
    case "$1" in
      "--$protocol-ports" | --ports)
        [[ ${2:-} =~ ^[0-9]+,[0-9]+,[0-9]+$ ]] || status=2 fail "$1 needs three ports, such as 7001,7002,7003"
        if [[ $1 == --ports ]]; then IFS=, read -ra ports <<<"$2"; else IFS=, read -ra client_ports <<<"$2"; fi
        shift
        ;;
      *) options+=("$1") ;;
    esac
    shift
  done

  directory=$(mktemp -d "${TMPDIR:-/var/tmp}/sluice-$protocol-XXXXXX")
  nodes=()
  trap stop_nodes EXIT
  trap 'exit 0' INT TERM HUP
  for i in 0 1 2; do
    node_command "$i"
    "$sluice" "${command[@]}" --cluster-id quickstart --node-id $((i + 1)) --data-dir "$directory/node-$((i + 1))" \
      --listen "127.0.0.1:${ports[i]}" --no-pin \
      --peer "1=127.0.0.1:${ports[0]},2=127.0.0.1:${ports[1]},3=127.0.0.1:${ports[2]}" \
      "${options[@]}" </dev/null >"$directory/node-$((i + 1)).log" 2>&1 &
    nodes+=($!)
  done

  # shellcheck disable=SC2034
  cluster=127.0.0.1:${ports[0]},127.0.0.1:${ports[1]},127.0.0.1:${ports[2]}
  until nodes_listen && serves >/dev/null 2>&1; do
    ((SECONDS < 60)) || fail "the nodes are not ready after a minute: $(tail -n 1 "$directory/node-1.log")"
    sleep 0.1
  done
}

# Prints the commands on standard input, and waits for Ctrl-C.
show_and_wait() {
  printf 'Three nodes run, with the process ids %s. Their data and logs are in %s.\n' "${nodes[*]}" "$directory"
  printf 'In another terminal:\n\n%s\n\nCtrl-C stops the nodes and removes their data.\n' "$(cat)"
  wait
}
