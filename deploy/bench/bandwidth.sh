#!/bin/sh
# Measures a cluster whose nodes can each send only 200 Mbit/s to the others. Each node has a network
# namespace, so this needs root, ip and tc. All clients use followers, and their traffic is not limited.
#
#   BENCH_NODES   how many nodes; default: 3
#   BENCH_BIN, BENCH_DATA   see cluster.sh
#
# Arguments go to warrenperf: --size 16384 --time 20
set -eu
if [ $$ != 1 ]; then # the nodes and their links end with this script
	exec unshare --net --pid --kill-child --mount-proc sh "$0" "$@"
fi
. "$(dirname "$0")/cluster.sh"

check_bench
mkdir -p "$data"
nodes=${BENCH_NODES:-3}
export WARREN_CLUSTER_SECRET=only-for-this-benchmark WARREN_DEFAULT_USER=bench WARRENCTL_USER=bench
for net in 1 2; do # 10.0.1.0 is for nodes, 10.0.2.0 for clients
	ip link add name "net$net" up type bridge
done
ip address add 10.0.2.254/24 dev net2

uris=
for i in $(seq "$nodes"); do
	unshare --net sleep infinity &
	host=$!
	until [ "$(cat /proc/$host/comm)" = sleep ]; do sleep 0.01; done
	there="nsenter --net --target $host"
	$there ip link set lo up
	for net in 1 2; do
		ip link add name "node$i-$net" up master "net$net" type veth peer name "eth$net" netns "$host"
		$there ip address add "10.0.$net.$i/24" dev "eth$net"
		$there ip link set "eth$net" up
	done
	$there tc qdisc add dev eth1 root tbf rate 200mbit burst 128k latency 20ms
	$there "$bin/warren" serve --node-name "node$i" --data-dir "$data/$i" --cluster-addr "10.0.1.$i:25672" \
		--join 10.0.1.1:25672 --expect "$nodes" >"$data/$i.log" 2>&1 &
	[ "$i" = 1 ] || uris=$uris${uris:+,}amqp://bench:guest@10.0.2.$i
done
for i in $(seq "$nodes"); do
	"$bin/warrenctl" -q -n "10.0.2.$i:15672" await_startup || { cat "$data/$i.log" >&2 && exit 1; }
done
"$bin/warrenctl" -q -n 10.0.2.1:15672 transfer_leadership node1
"$bin/warrenperf" --uris "$uris" --producers $((nodes - 1)) --consumers $((nodes - 1)) --size 1024 \
	--confirm 1000 --qos 2000 --multi-ack-every 100 --quorum-queue --flag persistent --warmup 1 --quiet "$@"
