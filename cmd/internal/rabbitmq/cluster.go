package rabbitmq

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ControlSocket is the Unix socket in the data directory on which rabbitmq-server takes stop_app,
// reset, join_cluster and start_app.
const ControlSocket = "control.sock"

// ClusterAddress returns the cluster address of the node rabbit@HOST, or rabbit@HOST:PORT.
func ClusterAddress(node string) (string, error) {
	_, host, _ := strings.Cut(node, "@")
	if host == "" || strings.ContainsAny(host, " \t\r\n,") {
		return "", fmt.Errorf("%q is not the name of a node, like rabbit@HOST", node)
	}
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host, nil
	}
	return net.JoinHostPort(host, clusterPort), nil
}

// The keys of Kubernetes discovery that Warren needs. It never asks the Kubernetes API.
const (
	backendKey      = "cluster_formation.peer_discovery_backend"
	seedNodeKey     = "cluster_formation.k8s.seed_node"
	ordinalStartKey = "cluster_formation.k8s.ordinal_start"
)

const k8sBackends = "k8s kubernetes rabbit_peer_discovery_k8s"

// podHost matches the host name of a pod of a StatefulSet: name, ordinal and domain.
var podHost = regexp.MustCompile(`^([^.]+-)\d+(\..*)?$`)

// maxPods is the highest --expect.
const maxPods = 99

// discoverPods derives the addresses of a StatefulSet's pods from the host name of this one.
//
// If the size of the cluster is known, all pods form it together. RabbitMQ's seed, the first pod,
// would form it alone, and after the loss of its volume a second one. Without a size, the seed asks
// its peers first.
func (t *translation) discoverPods(host string) error {
	if !slices.Contains(strings.Fields(k8sBackends), t.kept[backendKey]) {
		return nil
	}
	parts := podHost.FindStringSubmatch(host)
	if parts == nil {
		return fmt.Errorf("peer discovery k8s needs the host name of a StatefulSet's pod, not %q: "+
			"set RABBITMQ_NODENAME to rabbit@POD.SERVICE.NAMESPACE", host)
	}
	first, err := strconv.Atoi(cmp.Or(t.kept[ordinalStartKey], "0"))
	if err != nil || first < 0 {
		return fmt.Errorf("%s must be a whole number", ordinalStartKey)
	}
	size, _ := strconv.Atoi(t.settings["expect"].Text) // a bad one is refused with the other settings
	var pods []string
	for i := range min(max(size, 3), maxPods) {
		pods = append(pods, net.JoinHostPort(parts[1]+strconv.Itoa(first+i)+parts[2], clusterPort))
	}
	seed := pods[0]
	if name := t.kept[seedNodeKey]; name != "" {
		if seed, err = ClusterAddress(name); err != nil {
			return fmt.Errorf("%s: %w", seedNodeKey, err)
		}
	}
	own := net.JoinHostPort(host, clusterPort)
	if size > 1 {
		pods = pods[:min(size, maxPods)]
		// Other pods must not count as founders: enough new ones would form a second cluster.
		if !slices.Contains(pods, own) || !slices.Contains(pods, seed) {
			delete(t.settings, "expect")
			size = 0
		}
	}
	if !slices.Contains(pods, seed) {
		pods = append(pods, seed)
	}
	if size <= 1 && own == seed {
		t.seedPeers = slices.DeleteFunc(pods, func(pod string) bool { return pod == own })
	} else {
		t.settings["join"] = Value{strings.Join(pods, ","), backendKey}
	}
	return nil
}
