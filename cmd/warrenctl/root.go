package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	slashpath "path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"warren/cmd/internal/rabbitmq"
	"warren/cmd/internal/release"
	"warren/cmd/internal/usage"
	"warren/cmd/warrenctl/internal/format"
)

// Exit codes, from sysexits.h like rabbitmqctl's.
const (
	exitOK          = 0
	exitUsage       = 64 // unknown command, flag or column
	exitData        = 65 // the named object does not exist, or the broker refused
	exitNoUser      = 67 // the named user does not exist
	exitUnavailable = 69 // no node answers, or a health check fails
	exitSoftware    = 70 // anything else
	exitTempFail    = 75 // out of time
	exitNoPerm      = 77 // wrong user name or password
)

// exitError is an error with an exit code and a hint for the operator.
type exitError struct {
	code   int
	err    error
	hint   string
	status int // of the HTTP answer that is the error; 0: none
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func usageError(format string, args ...any) error {
	return &exitError{code: exitUsage, err: fmt.Errorf(format, args...)}
}

func dataError(format string, args ...any) error {
	return &exitError{code: exitData, err: fmt.Errorf(format, args...)}
}

// version is set by the linker (see the Makefile).
var version string

// options are the flags of all commands.
type options struct {
	program  string // the name under which it was called: warrenctl, or one of RabbitMQ's
	nodes    []string
	remote   bool // a node is named, and not by a name of this machine
	user     string
	password string
	vhost    string
	timeout  float64 // seconds
	quiet    bool    // no banner
	silent   bool    // no banner and no header
	noHeader bool
	format   string
	out      io.Writer
	errs     io.Writer // where progress goes
}

// Run runs one command line and returns the exit code.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if format.IsTerminal(stdout) { // scripts get CSV and definitions exactly
		stdout = format.Printable(stdout)
	}
	stderr = format.Printable(stderr)
	o := &options{out: stdout, program: filepath.Base(os.Args[0])}
	return o.execute(ctx, args, os.Stdin, stdout, stderr)
}

func (o *options) execute(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	o.errs = stderr
	root := o.root()
	switch o.program {
	case pluginsName:
		root = o.pluginsRoot()
	case adminName:
		root = o.adminRoot()
	}
	usage.Explain(root)
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	var e *exitError
	if !errors.As(err, &e) {
		// Errors of cobra concern arguments and flags.
		e = &exitError{code: exitUsage, err: err, hint: "See 'warrenctl --help'."}
	}
	fmt.Fprintf(stderr, "Error: %v\n", e)
	if e.hint != "" {
		fmt.Fprintln(stderr, e.hint)
	}
	return e.code
}

func (o *options) root() *cobra.Command {
	root := &cobra.Command{
		Use:     "warrenctl",
		Short:   "Operate a Warren cluster",
		Version: release.Version(version),
		Long: `Operate a Warren cluster over the HTTP API of any node.

Commands, columns and output are those of rabbitmqctl where both have them.`,
		SilenceUsage:      true,
		SilenceErrors:     true,
		PersistentPreRunE: func(*cobra.Command, []string) error { return o.check() },
	}
	f := root.PersistentFlags()
	f.StringSliceVarP(&o.nodes, "node", "n", nil,
		"`URL` of a node's HTTP API, or host:port; separate several with commas, they are tried in turn (WARRENCTL_NODES or WARREN_NODES; default: this machine's node, without a password, or "+defaultNode+")")
	f.StringVar(&o.user, "user", "", "`NAME` to log in with (WARRENCTL_USER; default guest)")
	f.StringVar(&o.password, "password", "", "`PASSWORD` to log in with (better: WARRENCTL_PASSWORD, which other users cannot see; default guest)")
	f.StringVarP(&o.vhost, "vhost", "p", "/", "`VHOST` of the objects")
	f.Float64VarP(&o.timeout, "timeout", "t", 60, "`SECONDS` to wait for an answer")
	f.BoolVarP(&o.quiet, "quiet", "q", false, "print no banner")
	f.BoolVarP(&o.silent, "silent", "s", false, "print no banner and no table header")
	f.BoolVar(&o.noHeader, "no-table-headers", false, "print no table header, except for csv")
	f.StringVar(&o.format, "formatter", "", "`FORMAT` of the output: "+strings.Join(format.All, ", "))
	f.BoolP("longnames", "l", false, "accepted, without an effect")
	f.String("erlang-cookie", "", "accepted, without an effect")
	for _, name := range []string{"longnames", "erlang-cookie"} {
		_ = f.MarkHidden(name) // it exists
	}
	_ = root.RegisterFlagCompletionFunc("formatter", o.suggestFlag(nameSource{words: format.All}))
	for _, l := range lists() {
		root.AddCommand(o.listCommand(l))
	}
	root.AddCommand(
		o.listQueuesCommand(),
		o.clusterStatusCommand(), o.leaderCommand(), o.statusCommand(), o.transferCommand(), o.pingCommand(), o.awaitCommand(),
		o.purgeCommand(), o.cancelDelayedCommand(), o.deleteQueueCommand(),
		o.browseCommand(), o.moveCommand(), o.deleteMessageCommand(), o.retryMessageCommand(),
		o.routeCommand(), o.backupCommand(), o.setLogLevelCommand(),
	)
	root.AddCommand(o.maintenanceCommands()...)
	root.AddCommand(o.offsetCommands()...)
	root.AddCommand(o.policyCommands()...)
	root.AddCommand(o.parameterCommands()...)
	root.AddCommand(o.shovelCommands()...)
	root.AddCommand(o.traceCommands()...)
	root.AddCommand(o.userCommands()...)
	root.AddCommand(o.permissionCommands()...)
	root.AddCommand(o.vhostCommands()...)
	root.AddCommand(o.limitCommands()...)
	root.AddCommand(o.connectionCommands()...)
	root.AddCommand(o.mqttCommands()...)
	root.AddCommand(o.definitionCommands()...)
	root.AddCommand(o.checkCommands()...)
	root.AddCommand(o.diagnosticCommands()...)
	root.AddCommand(o.featureCommands()...)
	root.AddCommand(o.lifeCommands()...)
	root.AddCommand(o.appCommands()...)
	root.AddCommand(o.awaitNodesCommand(), o.evalCommand())
	root.AddCommand(o.adviceCommands()...)
	o.completeNames(root)
	group(root)
	return root
}

// check completes the options from the environment and checks them.
func (o *options) check() error {
	own := ""
	if o.user == "" && os.Getenv("WARRENCTL_USER") == "" {
		own = localSocket("operator.sock")
	}
	named := len(o.nodes) > 0 || os.Getenv("WARRENCTL_NODES")+os.Getenv("WARREN_NODES") != ""
	if len(o.nodes) == 0 {
		list := cmp.Or(os.Getenv("WARRENCTL_NODES"), os.Getenv("WARREN_NODES"), own, defaultNode)
		o.nodes = strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	}
	if o.format != "" && !slices.Contains(format.All, o.format) {
		return usageError("formatter %q is not known: use one of %s", o.format, strings.Join(format.All, ", "))
	}
	if !(o.timeout > 0) || o.timeout > maxTimeout {
		return usageError("timeout must be more than 0 seconds and at most %d, not %v", maxTimeout, o.timeout)
	}
	for i, n := range o.nodes {
		o.remote = o.remote || named && !isThisHost(n)
		if own != "" && o.isRabbitMQ() && isThisHost(n) {
			n = own
		}
		if login, _, ok := strings.Cut(n, "@"); ok && strings.Contains(login, ":") && !strings.HasPrefix(n, socketScheme) {
			// Messages quote the URL, so it must not contain a password.
			return usageError("a node's URL cannot contain a login: set WARRENCTL_USER and WARRENCTL_PASSWORD")
		}
		u, err := nodeURL(n)
		if err != nil {
			return usageError("node %q: %w", n, err)
		}
		o.nodes[i] = u
	}
	if len(o.nodes) == 0 {
		return usageError("no node is named")
	}
	o.login()
	return nil
}

// login completes the user and the password.
func (o *options) login() {
	o.user = cmp.Or(o.user, os.Getenv("WARRENCTL_USER"))
	o.password = cmp.Or(o.password, os.Getenv("WARRENCTL_PASSWORD"))
	if o.user == "" && o.isRabbitMQ() {
		user, password := rabbitmq.DefaultLogin(os.LookupEnv)
		o.user, o.password = user, cmp.Or(o.password, password)
	}
	o.user, o.password = cmp.Or(o.user, "guest"), cmp.Or(o.password, "guest")
}

// isRabbitMQ reports whether the program was called by a name of RabbitMQ's tools. Scripts that use
// these names call nodes rabbit@host and give no login, because the Erlang cookie is enough there.
func (o *options) isRabbitMQ() bool { return strings.HasPrefix(o.program, "rabbitmq") }

// maxTimeout is a year, in seconds.
const maxTimeout = 365 * 24 * 3600

func (o *options) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Duration(o.timeout*float64(time.Second)))
}

// banner prints what a command is about to do.
func (o *options) banner(text string, args ...any) {
	if !o.quiet && !o.silent && !o.isJSON() && o.format != format.CSV {
		fmt.Fprintf(o.out, text+"\n", args...)
	}
}

// run gives a command a context that ends after --timeout.
func (o *options) run(f func(ctx context.Context, cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, cancel := o.deadline(cmd.Context())
		defer cancel()
		return f(ctx, cmd, args)
	}
}

// command returns a command without flags of its own.
func (o *options) command(use, short string, args cobra.PositionalArgs, f func(ctx context.Context, args []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: args,
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error { return f(ctx, args) }),
	}
}

// commandGroups orders the commands of the help text. A * in a name stands for any text.
var commandGroups = []struct{ title, names string }{
	{"Queues and messages", "list_queues list_stream* list_exchanges list_bindings list_consumers delete_queue purge_queue browse move *_message route *_delayed *_stream_offset"},
	{"Clients", "list_connections list_channels close_*"},
	{"MQTT", "*_mqtt_* *_retained"},
	{"Cluster", "status cluster_status leader observer *leadership drain revive await_* *_member forget_* *_app *reset join_cluster reload stop shutdown environment set_cluster_name reset_cluster_time listeners *_log_level"},
	{"Backup and definitions", "backup *_definitions"},
	{"Users and permissions", "*user *users *_password *_permissions *_user_* *_attempt_*"},
	{"Vhosts, policies and parameters", "*vhost *vhosts *_vhost_* *_policy *_policies *_parameter *_parameters"},
	{"Shovels and the firehose", "*shovel *shovel_* trace_*"},
	{"Checks and diagnostics", "ping alarms check_* is_* report memory_breakdown *_status version server_version list_unresponsive_queues"},
	{"Other commands", "*_feature_* *_features *_flags rebalance"},
}

// group sorts the commands of root into commandGroups.
func group(root *cobra.Command) {
	for _, g := range commandGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for _, c := range root.Commands() {
			for pattern := range strings.FieldsSeq(g.names) {
				if ok, err := slashpath.Match(pattern, c.Name()); ok && err == nil && c.GroupID == "" {
					c.GroupID = g.title
				}
			}
		}
	}
	last := commandGroups[len(commandGroups)-1].title
	root.SetHelpCommandGroupID(last)
	root.SetCompletionCommandGroupID(last)
}
