package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"warren/cmd/internal/outfile"
)

func (o *options) definitionCommands() []*cobra.Command {
	return []*cobra.Command{o.exportCommand(), o.importCommand()}
}

// formatFlag is --format. rabbitmqctl also has Erlang's format.
func formatFlag(cmd *cobra.Command) func() error {
	format := cmd.Flags().String("format", "json", "`FORMAT` of the file: json")
	return func() error {
		if !strings.EqualFold(*format, "json") {
			return usageError("format %q is not known: use json", *format)
		}
		return nil
	}
}

func (o *options) exportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export_definitions FILE",
		Short: "Write users, vhosts, queues, bindings and policies to a file",
		Args:  cobra.ExactArgs(1),
	}
	check := formatFlag(cmd)
	rabbit := cmd.Flags().Bool("rabbitmq", false, "leave out users whose passwords RabbitMQ could not check, and name them")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := check(); err != nil {
			return err
		}
		ctx, cancel := o.deadline(cmd.Context())
		defer cancel()
		stdout := outfile.IsStdout(args[0])
		if !stdout {
			o.banner("Exporting definitions in JSON to a file at %q ...", args[0])
		}
		b, _, err := o.do(ctx, http.MethodGet, path("definitions"), nil)
		if err != nil {
			return err
		}
		if *rabbit {
			if b, err = forRabbitMQ(b, cmd.ErrOrStderr()); err != nil {
				return err
			}
		}
		var indented bytes.Buffer
		if err := json.Indent(&indented, bytes.TrimSpace(b), "", "  "); err != nil {
			return &exitError{code: exitSoftware, err: fmt.Errorf("definitions: %w", err)}
		}
		indented.WriteByte('\n')
		if stdout {
			_, err = o.out.Write(indented.Bytes())
			return err
		}
		if err := outfile.WriteInPlace(args[0], indented.Bytes()); err != nil {
			return asWriteError(args[0], err)
		}
		return nil
	}
	return cmd
}

// ownHashes is the prefix of hash algorithms that RabbitMQ lacks.
const ownHashes = "warren_"

// forRabbitMQ removes users whose password hashes RabbitMQ cannot check, and their permissions: it
// would refuse the whole file.
func forRabbitMQ(b []byte, notes io.Writer) ([]byte, error) {
	var all map[string]json.RawMessage
	if err := json.Unmarshal(b, &all); err != nil {
		return nil, &exitError{code: exitSoftware, err: fmt.Errorf("definitions: %w", err)}
	}
	left := make(map[string]bool)
	keep := func(section string, keeps func(item map[string]any) bool) error {
		var items []map[string]any
		d := json.NewDecoder(bytes.NewReader(all[section]))
		d.UseNumber()
		if all[section] == nil {
			return nil
		}
		if err := d.Decode(&items); err != nil {
			return fmt.Errorf("definitions: %s: %w", section, err)
		}
		kept, err := json.Marshal(slices.DeleteFunc(items, func(item map[string]any) bool { return !keeps(item) }))
		all[section] = kept
		return err
	}
	err := keep("users", func(item map[string]any) bool {
		algorithm, _ := item["hashing_algorithm"].(string)
		name, _ := item["name"].(string)
		if strings.HasPrefix(algorithm, ownHashes) {
			left[name] = true
			fmt.Fprintf(notes, "User %q is left out: RabbitMQ cannot read the hash of the password\n", name)
		}
		return !left[name]
	})
	for _, section := range []string{"permissions", "topic_permissions"} {
		err = errors.Join(err, keep(section, func(item map[string]any) bool {
			user, _ := item["user"].(string)
			return !left[user]
		}))
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

func (o *options) importCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import_definitions [FILE]",
		Short: "Import a file of definitions; existing objects do not change",
		Args:  cobra.MaximumNArgs(1),
	}
	check := formatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := check(); err != nil {
			return err
		}
		name := "-"
		if len(args) > 0 {
			name = args[0]
		}
		b, err := o.readDefinitions(cmd.InOrStdin(), name)
		if err != nil {
			return err
		}
		ctx, cancel := o.deadline(cmd.Context())
		defer cancel()
		b, _, err = o.send(ctx, http.MethodPost, path("definitions"), nil, b)
		if err != nil || len(b) == 0 {
			return err
		}
		var answer struct {
			LeftOut  []struct{ Kind, VHost, Name, Reason string } `json:"left_out"`
			Warnings []string
		}
		if err := decode(b, &answer); err != nil {
			return err
		}
		for _, l := range answer.LeftOut {
			of := ""
			if l.VHost != "" {
				of = fmt.Sprintf(" in vhost %q", l.VHost)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "Left out of %s: %q%s: %s\n", l.Kind, l.Name, of, l.Reason)
		}
		for _, w := range answer.Warnings {
			fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s.\n", w)
		}
		return nil
	}
	return cmd
}

// readDefinitions reads a file, or in if the name is "-".
func (o *options) readDefinitions(in io.Reader, name string) (b []byte, err error) {
	if name == "-" {
		o.banner("Importing definitions in JSON from standard input ...")
		b, err = io.ReadAll(in)
	} else {
		o.banner("Importing definitions in JSON from a file at %q ...", name)
		b, err = os.ReadFile(name)
	}
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, dataError("file %s does not exist", name)
	case err != nil:
		return nil, dataError("could not read definitions: %w", err)
	case !json.Valid(b):
		return nil, dataError("the definitions are no JSON")
	}
	return b, nil
}
