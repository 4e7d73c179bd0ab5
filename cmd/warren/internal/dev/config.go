// Package dev runs a cluster of node processes on this machine. It starts them, shows which one
// leads, and kills and restarts them on request. Each node is an ordinary "warren serve" process,
// so the cluster behaves as on several machines, apart from the network.
package dev

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// maxNodes bounds Config.Nodes: a larger cluster shows nothing more.
const maxNodes = 9

// DefaultHTTPStep gives the ports 15672, 15772 and 15872, as in compose.yaml. The ports directly
// above 15672 belong to Web STOMP and Web MQTT.
const DefaultHTTPStep = 100

// host is the address on which all nodes listen, which other machines cannot reach.
const host = "127.0.0.1"

// Config describes the cluster that Run starts.
type Config struct {
	Nodes   int    // 1 to 9
	DataDir string // has a directory and a log file for each node; created if missing

	// Node i listens on each port + i, and not for MQTT if MQTTPort is 0.
	AMQPPort, MQTTPort, HTTPPort, ClusterPort int
	// HTTPStep is the distance between the nodes' HTTP ports; default 1.
	HTTPStep int

	// Executable is the path of warren.
	Executable string
	// ServeArgs are flags for every node's "warren serve".
	ServeArgs []string
	// User and Password log in to the nodes to ask for the leader.
	User, Password string

	In  io.Reader // commands, one on each line; may be empty
	Out io.Writer

	// StopTimeout is how long the nodes may take to stop before they are killed; default 15 s, longer
	// than a node's own limit.
	StopTimeout time.Duration
	// Poll is how often the nodes are asked for the leader; default 250 ms. It becomes four times as
	// long while nothing changes.
	Poll time.Duration
	// Client sends these requests; default: a client with a short timeout.
	Client *http.Client
}

func (c Config) withDefaults() Config {
	if c.StopTimeout == 0 {
		c.StopTimeout = 15 * time.Second
	}
	if c.Poll == 0 {
		c.Poll = 250 * time.Millisecond
	}
	if c.Client == nil {
		c.Client = &http.Client{Timeout: 2 * time.Second}
	}
	return c
}

// A port is a field of Config: the flag that sets it, and who uses it.
type port struct {
	flag, user string
	base       *int
	step       int // from one node to the next
}

// ports returns the ports that are in use.
func (c *Config) ports() []port {
	all := []port{
		{"--amqp-port", "AMQP", &c.AMQPPort, 1},
		{"--http-port", "HTTP", &c.HTTPPort, c.httpStep()},
		{"--cluster-port", "cluster", &c.ClusterPort, 1},
	}
	if c.MQTTPort != 0 {
		all = append(all, port{"--mqtt-port", "MQTT", &c.MQTTPort, 1})
	}
	return all
}

func (c *Config) check() error {
	if c.Nodes < 1 || c.Nodes > maxNodes {
		return fmt.Errorf("--nodes must be from 1 to %d", maxNodes)
	}
	used := map[int]string{}
	for _, p := range c.ports() {
		for i := range c.Nodes {
			port := *p.base + i*p.step
			if *p.base < 1 || port > 65535 {
				return fmt.Errorf("%s %d: ports must be from 1 to 65535", p.flag, *p.base)
			}
			if other, ok := used[port]; ok {
				return fmt.Errorf("%s and %s both need port %d", other, p.flag, port)
			}
			used[port] = p.flag
		}
	}
	return nil
}

// addr returns a node's address for one of the base ports.
func addr(base, i int) string { return net.JoinHostPort(host, strconv.Itoa(base+i)) }

func (c *Config) httpStep() int { return cmp.Or(c.HTTPStep, 1) }

func (c *Config) httpAddr(i int) string { return addr(c.HTTPPort, i*c.httpStep()) }

func nodeName(i int) string { return "node" + strconv.Itoa(i) }

func (c *Config) nodeDir(i int) string { return filepath.Join(c.DataDir, nodeName(i)) }

func (c *Config) secretFile() string { return filepath.Join(c.DataDir, "cluster-secret") }

func (c *Config) logFile(i int) string { return filepath.Join(c.DataDir, nodeName(i)+".log") }

// serveArgs returns the arguments of node i.
func (c *Config) serveArgs(i int) []string {
	args := []string{
		"serve",
		"--data-dir", c.nodeDir(i),
		"--node-name", nodeName(i),
		"--amqp-addr", addr(c.AMQPPort, i),
		"--http-addr", c.httpAddr(i),
		"--cluster-addr", addr(c.ClusterPort, i),
		"--metrics-addr", "", // they are at /metrics of the HTTP port
		"--web-mqtt-addr", "", // it is at /ws of the HTTP port
	}
	if c.MQTTPort == 0 {
		args = append(args, "--mqtt-addr", "")
	} else {
		args = append(args, "--mqtt-addr", addr(c.MQTTPort, i))
	}
	if c.Nodes > 1 {
		all := make([]string, c.Nodes)
		for j := range all {
			all[j] = addr(c.ClusterPort, j)
		}
		args = append(args, "--join", strings.Join(all, ","), "--expect", strconv.Itoa(c.Nodes),
			"--cluster-secret-file", c.secretFile(), "--cluster-secret-create=true")
	}
	return append(args, c.ServeArgs...)
}

// commandLine returns the command that runs node i in another terminal.
func (c *Config) commandLine(i int) string {
	words := []string{quote(c.Executable)}
	for _, a := range c.serveArgs(i) {
		words = append(words, quote(a))
	}
	return strings.Join(words, " ")
}

// quote quotes a word for a POSIX shell if necessary.
func quote(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:,=@%+"
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// FreePorts raises each port by tens until no other process uses it on any node. A port keeps its
// number if isSet returns true for the name of its flag; nil: none does.
func (c *Config) FreePorts(isSet func(flag string) bool) {
	for _, p := range c.ports() {
		if isSet != nil && isSet(strings.TrimPrefix(p.flag, "--")) {
			continue
		}
		for base := *p.base; base+c.Nodes < 1<<16; base += 10 {
			if c.portErrors(port{p.flag, p.user, &base, p.step}) == nil {
				*p.base = base
				break
			}
		}
	}
}

// checkPorts returns an error that names all ports of the cluster that other processes use.
func (c *Config) checkPorts() error {
	var taken []error
	var flags []string
	for _, p := range c.ports() {
		taken = append(taken, c.portErrors(p)...)
		flags = append(flags, p.flag)
	}
	if len(taken) == 0 {
		return nil
	}
	return fmt.Errorf("%w\nis another cluster running? use other ports: %s", errors.Join(taken...), strings.Join(flags, ", "))
}

// portErrors says which nodes could not listen on a port, and why.
func (c *Config) portErrors(p port) (taken []error) {
	for i := range c.Nodes {
		a := addr(*p.base, i*p.step)
		if err := checkPort(a, p.flag == "--cluster-port"); err != nil {
			taken = append(taken, fmt.Errorf("%s address %s of %s: %w", p.user, a, nodeName(i), err))
		}
	}
	return taken
}

// checkPort returns an error if a node could not listen on an address.
func checkPort(a string, udp bool) error {
	l, err := net.Listen("tcp", a)
	if err != nil {
		return errors.Unwrap(err)
	}
	defer func() { _ = l.Close() }() // it was only a question
	if !udp {
		return nil
	}
	p, err := net.ListenPacket("udp", a)
	if err != nil {
		return errors.Unwrap(err)
	}
	return p.Close()
}
