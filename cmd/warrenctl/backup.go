package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"net"
	"time"

	"github.com/spf13/cobra"

	"warren/cmd/internal/outfile"
	"warren/cmd/warrenctl/internal/format"
)

const (
	// sumSize is the length of the SHA-256 that a backup ends with.
	sumSize = sha256.Size
)

func (o *options) backupCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "backup FILE",
		Short: "Write a backup of the whole cluster, messages included, to a file",
		Long: `Write a backup of the whole cluster to a file while it runs: users, policies, topology and all
messages that were confirmed before the command began. FILE appears once it is complete and its
checksum is right; - writes to standard output.

'warren restore FILE' starts a new cluster from it. Protect the file: it holds password hashes.
Without a majority, stop a node and use 'warren backup'.
--timeout is how long the node may send nothing.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.backup(cmd.Context(), args[0], format.Raw(cmd.ErrOrStderr()))
		},
	}
}

func (o *options) backup(ctx context.Context, name string, progress io.Writer) error {
	if o.quiet || o.silent {
		progress = io.Discard
	}
	if outfile.IsStdout(name) {
		return o.fetchBackup(ctx, format.Raw(o.out), progress)
	}
	o.banner("Writing a backup of the cluster to %q ...", name)
	if err := outfile.Write(name, func(w io.Writer) error { return o.fetchBackup(ctx, w, progress) }); err != nil {
		return asWriteError(name, err)
	}
	return nil
}

// asWriteError returns errors of the file system with a fitting exit code.
func asWriteError(name string, err error) error {
	var e *exitError
	if errors.As(err, &e) {
		return err
	}
	return dataError("could not write to file %s: %w", name, err)
}

// fetchBackup downloads a backup to w and checks it.
func (o *options) fetchBackup(ctx context.Context, w, progress io.Writer) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := time.Duration(o.timeout * float64(time.Second))
	silence := time.AfterFunc(patience, func() { cancel(errSilent) })
	defer silence.Stop()
	resp, node, err := o.openStream(ctx, path("backup"))
	if err != nil {
		return o.streamError(ctx, node, err)
	}
	defer func() { _ = resp.Body.Close() }() // only read from
	in := &receiver{from: resp.Body, heard: func() { silence.Reset(patience) }, progress: progress, size: resp.ContentLength, sum: sha256.New(), next: time.Now().Add(progressEvery)}
	var failed *writeError
	switch _, err := io.Copy(&marked{w}, in); {
	case errors.As(err, &failed):
		return failed.err
	case err != nil:
		return o.streamError(ctx, node, err)
	}
	if in.size >= 0 && in.got != in.size || !in.right() {
		return &exitError{code: exitSoftware, err: fmt.Errorf("node %s: the backup came damaged: %d bytes of %d, or its checksum is wrong", node, in.got, in.size)}
	}
	fmt.Fprintf(progress, "%d bytes, checksum right.\n", in.got)
	return nil
}

var errSilent = errors.New("silent")

// streamError is the error of an incomplete answer.
func (o *options) streamError(ctx context.Context, node string, err error) error {
	var e *exitError
	var n *net.OpError
	switch {
	case errors.Is(context.Cause(ctx), errSilent):
		return &exitError{code: exitTempFail, err: fmt.Errorf("node %s has sent nothing for %v seconds", node, o.timeout), hint: "--timeout SECONDS waits longer."}
	case errors.Is(ctx.Err(), context.Canceled):
		return &exitError{code: exitSoftware, err: errors.New("interrupted")}
	case errors.As(err, &e):
		return err
	case errors.Is(err, io.ErrUnexpectedEOF), errors.As(err, &n):
		return &exitError{code: exitUnavailable, err: fmt.Errorf("node %s ended the backup before its end: %w", node, err), hint: "Its log says why. Nothing was kept; ask again, or another node."}
	}
	return &exitError{code: exitSoftware, err: fmt.Errorf("node %s: %w", node, plain(err))}
}

// receiver reads the answer, reports progress, and computes the checksum of everything but the last
// bytes, which hold it.
type receiver struct {
	from     io.Reader
	heard    func()
	progress io.Writer
	size     int64 // -1: not known
	got      int64
	next     time.Time
	sum      hash.Hash
	tail     []byte // the last bytes that came
}

func (r *receiver) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.heard()
	r.got += int64(n)
	r.tail = append(r.tail, p[:n]...)
	if more := len(r.tail) - sumSize; more > 0 {
		r.sum.Write(r.tail[:more])
		r.tail = append(r.tail[:0], r.tail[more:]...)
	}
	if now := time.Now(); now.After(r.next) {
		r.next = now.Add(progressEvery)
		r.report()
	}
	return n, err
}

func (r *receiver) report() {
	if r.size > 0 {
		fmt.Fprintf(r.progress, "%3d %%, %d of %d MiB\n", r.got*100/r.size, r.got>>20, r.size>>20)
		return
	}
	fmt.Fprintf(r.progress, "%d MiB\n", r.got>>20)
}

func (r *receiver) right() bool { return bytes.Equal(r.tail, r.sum.Sum(nil)) }

// marked distinguishes errors of writing from those of reading.
type marked struct{ w io.Writer }

type writeError struct{ err error }

func (e *writeError) Error() string { return e.err.Error() }

func (m *marked) Write(p []byte) (int, error) {
	n, err := m.w.Write(p)
	if err != nil {
		return n, &writeError{err}
	}
	return n, nil
}
