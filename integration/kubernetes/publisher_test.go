package kubernetes

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const user, queue = "tester", "numbers"

var forwarding = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// forward returns a local address that leads to the port of a pod until ctx ends.
func (r *release) forward(ctx context.Context, pod string, port int) (string, error) {
	cmd := exec.CommandContext(ctx, "kubectl", "--namespace", r.namespace, "port-forward", "--address", "127.0.0.1", pod, fmt.Sprint(":", port))
	out, err := cmd.StdoutPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	line, _ := bufio.NewReader(out).ReadString('\n') // empty if kubectl fails
	go func() {
		_, _ = io.Copy(io.Discard, out)
		_ = cmd.Wait() // ctx kills it
	}()
	if addr := forwarding.FindString(line); addr != "" {
		return addr, nil
	}
	return "", fmt.Errorf("cannot forward port %d of %s", port, pod)
}

// wantClusterTLS checks that the cluster port speaks TLS.
func wantClusterTLS(t *testing.T, r *release) {
	t.Helper()
	addr, err := r.forward(t.Context(), "warren-0", 7900)
	if err != nil {
		t.Fatal(err)
	}
	// In TLS 1.3, the client's handshake ends before the server misses its certificate.
	conn, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13})
	if err != nil {
		t.Fatalf("TLS on the cluster port: %v", err)
	}
	_ = conn.Close()
}

// A publisher sends numbered messages, and moves to the next pod after each failure.
type publisher struct {
	r        *release
	password string
	next     int // owned by the publishing goroutine

	mu        sync.Mutex
	confirmed []string
	last      time.Time     // of the latest confirm
	pause     time.Duration // longest between two confirms, since the last verify
}

func startPublisher(t *testing.T, r *release, password string) *publisher {
	p := &publisher{r: r, password: password}
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; t.Context().Err() == nil; i++ {
			_ = p.withChannel(t.Context(), fmt.Sprint("warren-", i%5), p.publish) // pods come and go
			time.Sleep(200 * time.Millisecond)
		}
	})
	t.Cleanup(wg.Wait)
	return p
}

func (p *publisher) withChannel(ctx context.Context, pod string, f func(context.Context, *amqp.Channel) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	addr, err := p.r.forward(ctx, pod, 5672)
	if err != nil {
		return err
	}
	conn, err := amqp.Dial("amqp://" + user + ":" + p.password + "@" + addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.CloseDeadline(time.Now().Add(5 * time.Second)) }()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	return f(ctx, ch)
}

func (p *publisher) publish(ctx context.Context, ch *amqp.Channel) error {
	if err := ch.Confirm(false); err != nil {
		return err
	}
	for ; ; time.Sleep(10 * time.Millisecond) {
		p.next++
		body := strconv.Itoa(p.next)
		confirm, err := ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(body)})
		if err != nil {
			return err
		}
		if acked, err := confirm.WaitContext(ctx); !acked {
			return err
		}
		p.mu.Lock()
		if !p.last.IsZero() {
			p.pause = max(p.pause, time.Since(p.last))
		}
		p.confirmed, p.last = append(p.confirmed, body), time.Now()
		p.mu.Unlock()
	}
}

// reset forgets the messages of a cluster whose volumes are deleted.
func (p *publisher) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confirmed, p.last = nil, time.Time{}
}

// verify waits for a new confirm, then reads the queue until it has seen all confirmed messages.
// It acknowledges none, so they stay for the next steps. It returns a summary.
func (p *publisher) verify(t *testing.T) string {
	t.Helper()
	var confirmed []string
	var pause time.Duration
	start := time.Now()
	eventually(t, func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.last.Before(start) {
			return fmt.Errorf("no confirm since %v", p.last)
		}
		confirmed, pause, p.pause = slices.Clone(p.confirmed), p.pause, 0
		return nil
	})
	missing := make(map[string]bool)
	for _, body := range confirmed {
		missing[body] = true
	}
	err := p.withChannel(t.Context(), "warren-0", func(_ context.Context, ch *amqp.Channel) error {
		deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
		for timeout := time.After(time.Minute); err == nil && len(missing) > 0; {
			select {
			case d, ok := <-deliveries:
				if !ok {
					return amqp.ErrClosed
				}
				delete(missing, string(d.Body))
			case <-timeout:
				return nil
			}
		}
		return err
	})
	if err != nil || len(missing) > 0 {
		t.Errorf("%d confirmed messages are missing (error: %v)", len(missing), err)
	}
	return fmt.Sprintf("%d confirmed in total, %d lost; longest pause %.1f s", len(confirmed), len(missing), pause.Seconds())
}
