#!/bin/sh
# Measures three local nodes of Warren, and in the same run another broker when its
# addresses are given, and prints the table of ratios (warrenperf suite --help).
#
#   PEER_URIS   addresses of the peer's nodes, amqp://127.0.0.1:5710,amqp://…; none: Warren alone
#   PEER_NAME   its name in the table; default: peer
#   BENCH_BIN, BENCH_DATA, BENCH_PORT   see cluster.sh
#
# For the rows of 16 KiB and of calls, it first measures Raft without a broker on this disk, if Go is
# installed. Without --rows, it ends with the restart of start.sh.
#
# Arguments go to warrenperf suite: --rows 16b,rpc --time 10 --runs 5 --json-file paired.json
set -eu
. "$(dirname "$0")/cluster.sh"

check_bench
mkdir -p "$data"

# raft BENCHMARK UNIT prints a result of ceiling_test.go, or nothing.
raft() {
	command -v go >/dev/null && [ -f deploy/bench/ceiling_test.go ] || return 0
	BENCH_DATA=$(cd "$data" && pwd) go test -buildvcs=false -run '^$' -bench "$1" -benchtime 3s ./deploy/bench |
		awk -v unit="$2" '{ for (i = 2; i <= NF; i++) if ($i == unit) print $(i - 1) }'
}
rows=$*
case $rows in
*--rows*) ;;
*) rows=16k,rpc ;;
esac
case $rows in *16k*) ceiling=$(raft RaftCeiling MB/s) ;; *) ceiling= ;; esac
case $rows in *rpc*) commit=$(raft RaftCommit p50-ms) ;; *) commit= ;; esac
echo "Raft without a broker: ${ceiling:--} MB/s, ${commit:--} ms for a commit" >&2
set -- --ceiling "${ceiling:-0}" --commit "${commit:-0}" "$@"

start_cluster 3
# "warren dev" polls its nodes over HTTP, which would count as their idle CPU.
kill -STOP "$cluster"
set -- --target "warren=$uris" "$@"
if [ -n "${PEER_URIS:-}" ]; then
	set -- "$@" --target "${PEER_NAME:-peer}=$PEER_URIS"
fi
# Not exec: the trap has to run.
"$bin/warrenperf" suite "$@"
case $* in
*--rows*) ;;
*)
	stop_all
	"$(dirname "$0")/start.sh" >&2
	;;
esac
