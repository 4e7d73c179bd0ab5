package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"warren/cmd/internal/rabbitmq"
	"warren/cmd/warren/internal/settings"
	"warren/node"
	"warren/node/datadir"
	"warren/node/statefulset"
)

func serveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node until SIGTERM or SIGINT",
		Long: `Run a node until SIGTERM or SIGINT. It needs no settings to run alone.

Give each setting as a flag, as the variable in brackets, or in the file that --config names. A flag
wins over a variable, a variable over the file.

Exit codes: 0 after a clean stop; 1 if the node could not start, failed or did not stop in time; 2 for
a wrong setting; 128 plus the signal number after a second signal.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			reader := settings.NewReader(cmd.Flags(), os.LookupEnv)
			values, _, err := reader.Read()
			if err != nil {
				return &exitError{exitUsage, err}
			}
			level := new(slog.LevelVar)
			open := func(cfg node.Config) (broker, error) {
				cfg.Settings = reader.Shown()
				cfg.Reread = rereader(reader, level)
				cfg.SetLogLevel = func(name string) error { return setLevel(level, name) }
				if values.AsRabbitMQ {
					return openApp(cfg, values)
				}
				return openNode(cfg)
			}
			signals := make(chan os.Signal, 2)
			signal.Notify(signals, syscall.SIGTERM, os.Interrupt, syscall.SIGHUP)
			defer signal.Stop(signals)
			return serve(values, newLogger(cmd.ErrOrStderr(), values, level), signals, open)
		},
	}
	settings.AddFlags(cmd.Flags())
	return cmd
}

// A broker has the methods of a *node.Node that serve uses.
type broker interface {
	Ready() <-chan struct{}
	Wait() error
	Alive() // blocks if a part hangs
	Reload() (node.Reloaded, error)
	PrepareStop()
	Close(ctx context.Context) error
}

func openNode(cfg node.Config) (broker, error) {
	n, err := node.Open(cfg)
	if err != nil {
		return nil, err // not a broker that holds a nil *node.Node
	}
	return n, nil
}

// serve runs one node until a signal comes or the node fails.
func serve(v settings.Values, log *slog.Logger, signals <-chan os.Signal, open func(node.Config) (broker, error)) error {
	for _, name := range settings.UnknownVariables(os.Environ()) {
		log.Warn("unknown WARREN_ variable ignored", "name", name)
	}
	for _, m := range v.RabbitMQ.Missing {
		log.Warn(m.Effect, "from", strings.Join(m.Keys, ", "))
	}
	if keys := v.RabbitMQ.Unneeded; len(keys) > 0 {
		log.Info("settings without effect: they only tune RabbitMQ's internals", "keys", strings.Join(keys, ", "))
	}
	cfg, err := nodeConfig(v, log)
	if err != nil {
		return &exitError{exitFailure, err}
	}
	if old := rabbitmq.FindData(cfg.DataDir); old != "" {
		return &exitError{exitFailure, fmt.Errorf("%s holds data of a RabbitMQ node, which Warren cannot read: start RabbitMQ with it and "+
			"move its definitions and messages as docs/moving.md describes, or start Warren with an empty volume", old)}
	}
	// This comes before any access to the node's files.
	unlock, err := datadir.Lock(cfg.DataDir)
	if err != nil {
		return &exitError{exitFailure, withWayOut(cfg.DataDir, err)}
	}
	unlock = sync.OnceFunc(unlock)
	defer unlock()
	diverged, err := datadir.Diverged(cfg.DataDir)
	if err != nil {
		return &exitError{exitFailure, err}
	}

	stops, reload := sortSignals(signals)
	cfg.Stop = sync.OnceFunc(func() { stops <- syscall.SIGTERM }) // only once: a second signal interrupts the stop
	log.Info("starting", "version", cfg.Version, "data_dir", cfg.DataDir, "pid", os.Getpid())
	// Opening the node reads the log and a snapshot, which may take long, so signals must work
	// meanwhile.
	opened := make(chan opening, 1)
	go func() {
		b, err := open(cfg)
		opened <- opening{b, err}
	}()
	var stop os.Signal
	var o opening
	select {
	case o = <-opened:
	case stop = <-stops:
		log.Info("signal received during start, stopping", "signal", stop.String())
		select {
		case o = <-opened:
		case s := <-stops:
			return cutShort(log, s)
		case <-time.After(startGrace):
			return leftStart(log)
		}
	}
	if o.err != nil {
		return &exitError{exitFailure, withWayOut(cfg.DataDir, o.err)}
	}
	if diverged != "" {
		// The node has opened none of its files. In a container, 'warren reset' runs while the node does.
		unlock()
	}
	err = untilStopped(v, log, stops, reload, stop, o.broker)
	if cfg.StatefulSet != nil && node.Removed(err) {
		return resetIfWanted(cfg, log)
	}
	return err
}

// resetIfWanted deletes the data of a removed node if its StatefulSet needs the pod again, so that
// the next start joins as a new node. The cluster has committed the removal, and so has all that
// this node has confirmed.
func resetIfWanted(cfg node.Config, log *slog.Logger) error {
	if !cfg.StatefulSet.Wanted(context.Background()) {
		log.Info("stopped; the cluster has removed this node, and its volume is no longer needed")
		return nil
	}
	if err := datadir.Discard(cfg.DataDir); err != nil {
		return &exitError{exitFailure, fmt.Errorf("reset the removed node: %w", err)}
	}
	log.Warn("deleted the data of this removed node; it joins as a new node when Kubernetes restarts it")
	return nil
}

// sortSignals separates SIGHUP, which reloads settings and certificates, from the signals that stop
// the process.
func sortSignals(signals <-chan os.Signal) (stops chan os.Signal, reload <-chan struct{}) {
	s, r := make(chan os.Signal, 2), make(chan struct{}, 1)
	go func() { // as long as the process
		for sig := range signals {
			if sig != syscall.SIGHUP {
				s <- sig
				continue
			}
			select {
			case r <- struct{}{}:
			default: // one is due already
			}
		}
	}()
	return s, r
}

type opening struct {
	broker broker
	err    error
}

// untilStopped waits for a signal, unless one has arrived, or for a failure of the node, and then
// closes the node.
func untilStopped(v settings.Values, log *slog.Logger, signals <-chan os.Signal, reload <-chan struct{}, stop os.Signal, b broker) error {
	failed := make(chan error, 1)
	go func() { failed <- b.Wait() }()
	tellSystemd(log, sdOpened)
	ended := make(chan struct{})
	defer close(ended)
	go watchdog(ended, log, b.Alive)

	var failure error
	ready := b.Ready()
	for stop == nil && failure == nil {
		select {
		case <-ready:
			ready = nil
			tellSystemd(log, sdServing)
		case <-reload:
			_, _ = b.Reload() // the node logs the result
		case stop = <-signals:
			log.Info("signal received, stopping", "signal", stop.String(), "at_most", v.ShutdownTimeout)
		case failure = <-failed:
			if failure == nil {
				failure = errors.New("node stopped by itself")
			}
			failure = withWayOut(v.DataDir, failure)
			log.Error("node failed, stopping", "err", failure)
		}
	}

	tellSystemd(log, daemon.SdNotifyStopping)
	if ready == nil && failure == nil {
		prepared := make(chan struct{})
		go func() { b.PrepareStop(); close(prepared) }()
		select {
		case <-prepared:
		case s := <-signals:
			return cutShort(log, s)
		}
	}
	patience := v.ShutdownTimeout
	var left <-chan time.Time
	if ready != nil && failure == nil { // it has served no clients
		patience, left = startGrace, time.After(startGrace)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	closed := make(chan error, 1)
	go func() { closed <- b.Close(ctx) }()
	select {
	case err := <-closed:
		return stopped(log, failure, err)
	case s := <-signals:
		return cutShort(log, s)
	case <-left:
		return leftStart(log)
	case <-time.After(v.ShutdownTimeout + closeGrace):
		return stopped(log, failure, errors.New("the node did not close in time: a disk that stands still, most likely; what was confirmed is safe"))
	}
}

// startGrace is how long a node that has not served clients yet may take to close. It has nothing
// to hand over, and its files are always consistent.
const startGrace = time.Second

// leftStart returns the result of a stop that did not wait for the start to finish.
func leftStart(log *slog.Logger) error {
	log.Info("stopped during start")
	return nil
}

// closeGrace is how much longer than its timeout a node may take to close.
const closeGrace = 3 * time.Second

// withWayOut adds instructions to the error of damaged files or a full disk.
func withWayOut(dir string, err error) error {
	switch {
	case datadir.Damaged(err):
		return fmt.Errorf("%w\n%s", err, wayOut(dir))
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w\n%s", err, "What to do: free some space on the disk of "+dir+", and start the node again. Confirmed messages are safe.")
	}
	return err
}

// stopped returns the result of a graceful stop, from the reason why the node stopped and the error
// of closing it.
func stopped(log *slog.Logger, failure, closing error) error {
	if errors.Is(closing, failure) {
		closing = nil // it says the same
	}
	if closing != nil {
		closing = fmt.Errorf("stop: %w", closing)
	}
	if err := errors.Join(failure, closing); err != nil {
		return &exitError{exitFailure, err}
	}
	log.Info("stopped")
	return nil
}

// cutShort returns the result of a second signal. Confirmed messages are safe in the log.
func cutShort(log *slog.Logger, s os.Signal) error {
	log.Warn("second signal, exiting immediately", "signal", s.String())
	code := exitFailure
	if n, ok := s.(syscall.Signal); ok {
		code = exitSignal + int(n)
	}
	return &exitError{code: code}
}

func nodeConfig(v settings.Values, log *slog.Logger) (node.Config, error) {
	dir, err := filepath.Abs(v.DataDir)
	if err != nil {
		return node.Config{}, fmt.Errorf("data directory: %w", err)
	}
	if v.ClusterSecretCreate {
		if err := createSecret(v.ClusterSecretFile); err != nil {
			return node.Config{}, fmt.Errorf("create cluster secret: %w", err)
		}
	}
	secrets, err := clusterSecrets(v)
	if err != nil {
		return node.Config{}, err
	}
	clusterAddr, err := v.ListenCluster(len(secrets) > 0)
	if err != nil {
		return node.Config{}, err
	}
	var set *statefulset.Set
	if v.StatefulSet != "" {
		if set, err = statefulset.Open(v.StatefulSet, v.NodeName, v.ServiceAccountDir); err != nil {
			return node.Config{}, err
		}
	}
	return node.Config{
		DataDir:  dir,
		NodeName: v.NodeName,
		Version:  versionString(),

		AMQPAddr:         v.AMQPAddr,
		HTTPAddr:         v.HTTPAddr,
		ClusterAddr:      clusterAddr,
		ClusterAdvertise: v.ClusterAdvertise,
		MetricsAddr:      v.MetricsAddr,
		MetricsPerObject: v.MetricsPerObject,
		MQTTAddr:         v.MQTTAddr,
		WebMQTTAddr:      v.WebMQTTAddr,

		ProxyProtocol:  v.ProxyProtocol,
		ProxyTrusted:   v.ProxyTrusted,
		HTTPPathPrefix: v.HTTPPathPrefix,

		AMQPSAddr: v.AMQPSAddr,
		MQTTSAddr: v.MQTTSAddr,
		HTTPSAddr: v.HTTPSAddr,
		TLS:       tlsConfig(v),

		WebMQTTSAddr: v.WebMQTTSAddr,

		ClusterName: v.ClusterName,
		Join:        v.Join,
		Expect:      v.Expect,
		StatefulSet: set,

		ClusterSecrets: secrets,
		ClusterTLS:     v.ClusterTLS,

		DefaultUser:   v.DefaultUser,
		DefaultVHost:  v.DefaultVHost,
		Definitions:   v.LoadDefinitions,
		DefaultPass:   v.DefaultPass,
		AnonymousUser: v.AnonymousUser,
		AnonymousPass: v.AnonymousPass,
		LoopbackUsers: v.LoopbackUsers,

		DefaultUserTags:      v.DefaultUserTags,
		AuthMechanisms:       v.AuthMechanisms,
		VHostDefaults:        v.VHostDefaults,
		DefinitionsIfChanged: v.LoadDefinitionsIfChanged,

		FrameMax:          v.FrameMax,
		ChannelMax:        v.ChannelMax,
		ChannelMaxPerNode: v.ChannelMaxPerNode,
		ConnectionMax:     v.ConnectionMax,
		ConsumerMax:       v.ConsumerMaxPerChannel,
		DefaultPrefetch:   v.DefaultPrefetch,
		Heartbeat:         noneIfZero(v.Heartbeat),
		HandshakeTimeout:  v.HandshakeTimeout,
		MaxMessageSize:    v.MaxMessageSize,
		ConsumerTimeout:   v.ConsumerTimeout,
		DefaultQueueType:  v.DefaultQueueType,

		MQTT:            mqttSettings(v.MQTT),
		NoAnonymousMQTT: !v.MQTT.AllowAnonymous,
		NoMQTTCertLogin: !v.MQTT.CertLogin,

		HeartbeatTimeout: v.HeartbeatTimeout,
		NodeGrace:        v.NodeGrace,
		SnapshotBytes:    v.SnapshotBytes,
		LogRetention:     v.RaftLogRetention,
		MessageMemory:    v.MessageMemory,
		SegmentBytes:     v.SegmentBytes,

		MemoryWatermark: node.Watermark(v.MemoryHighWatermark),
		DiskFreeLimit:   diskFreeLimit(v.DiskFreeLimit),
		DiskStall:       noneIfZero(v.DiskStallTimeout),

		Logger: log,
	}, nil
}

// mqttSettings replaces 0 with -1 where the node uses a default for 0.
func mqttSettings(v settings.MQTT) node.MQTT {
	s := node.MQTT{VHost: v.VHost, Exchange: v.Exchange, Prefetch: v.Prefetch, MaxExpiry: v.MaxExpiry, TopicAliasMax: v.TopicAliasMax}
	s.KeepAlive, s.SysInterval = v.KeepAlive, v.SysInterval
	if s.MaxExpiry == 0 {
		s.MaxExpiry = -1
	}
	if s.TopicAliasMax == 0 {
		s.TopicAliasMax = -1
	}
	return s
}

func tlsConfig(v settings.Values) node.TLS {
	c := node.TLS{
		Cert: v.TLSCert, Key: v.TLSKey, CA: v.TLSCA,
		VerifyPeer: v.TLSVerify == settings.VerifyPeer, FailIfNoPeerCert: v.TLSFailIfNoPeerCert,
		MinVersion: tls.VersionTLS12, Ciphers: v.TLSCiphers, MaxChain: v.TLSDepth + 2,
		LoginFrom: v.SSLCertLoginFrom, SANType: v.SSLCertLoginSANType, SANIndex: v.SSLCertLoginSANIndex,
	}
	if v.TLSMinVersion == "1.3" {
		c.MinVersion = tls.VersionTLS13
	}
	return c
}

// clusterSecrets returns the secrets of the setting, or the lines of the file.
func clusterSecrets(v settings.Values) ([]string, error) {
	if v.ClusterSecretFile == "" {
		return v.ClusterSecret, nil
	}
	b, err := os.ReadFile(v.ClusterSecretFile)
	if err != nil {
		return nil, fmt.Errorf("cluster secret: %w", err)
	}
	var secrets []string
	for line := range strings.Lines(string(b)) {
		if s := strings.TrimSpace(line); s != "" {
			secrets = append(secrets, s)
		}
	}
	if len(secrets) == 0 {
		return nil, fmt.Errorf("cluster secret: %s is empty", v.ClusterSecretFile)
	}
	return secrets, nil
}

// diskFreeLimit returns the setting for package node, where 0 means the default.
func diskFreeLimit(bytes int64) int64 {
	if bytes == 0 {
		return -1
	}
	return bytes
}

// noneIfZero returns the setting for package node, where 0 means the default.
func noneIfZero(d time.Duration) time.Duration {
	if d == 0 {
		return -1
	}
	return d
}

func newLogger(w io.Writer, v settings.Values, level *slog.LevelVar) *slog.Logger {
	level.Set(v.LogLevel)
	opts := &slog.HandlerOptions{Level: level}
	if v.LogFormat == settings.LogJSON {
		return slog.New(slog.NewJSONHandler(w, opts))
	}
	return slog.New(slog.NewTextHandler(w, opts))
}
