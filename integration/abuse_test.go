package integration

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// abuses are the attacks of TestHostileNeighbours with a login. Each continues until its test ends.
// The last ones leave their topology and messages for the restart.
var abuses = []struct {
	name string
	do   func(t *testing.T, h *neighbourhood)
}{
	{"clients that write a byte at a time", slowWriters},
	{"messages that never end", endlessMessages},
	{"transactions that never end", endlessTransactions},
	{"consumers that never acknowledge", neverAcknowledge},
	{"gets that are never acknowledged", neverSettledGets},
	{"consumers that read nothing", readNothing},
	{"replies that are not read", unreadReplies},
	{"messages with large tables", largeTables},
	{"as many channels as there may be", allChannels},
	{"consumers that come and go", comeAndGo},
	{"queues that come and go", declareStorm},
	{"answers that are not read", unreadAnswers},
	{"requests over HTTP without an end", endlessRequests},
	{"shovels whose destination does not read", blockedShovels},
	{"expensive routing", expensiveRouting},
	{"a huge transaction", hugeTransaction},
	{"deep MQTT filters", deepFilters},
	{"large headers and a dead-letter policy", deadLargeHeaders},
}

// resetPeak resets the peak memory of a node, and returns its current memory.
func resetPeak(t *testing.T, n *node) int64 {
	t.Helper()
	if runtime.GOOS != "linux" {
		missing(t, "only Linux reports the peak memory of a process")
	}
	must(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.PID()), []byte("5"), 0))
	now, _, err := n.Memory()
	must(t, err)
	return now
}

// together does something in so many goroutines at once and waits for all.
func together(n int, do func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { do(i) })
	}
	wg.Wait()
}

// hostileClient is a raw client that is logged in, with channel 1 open.
func hostileClient(t *testing.T, n *node) *rawClient {
	t.Helper()
	r := rawDial(t, n)
	r.handshake()
	r.openChannel(1)
	return r
}

// pour writes to the server in the background until the test ends. With read it also drops what the
// server sends.
func pour(t *testing.T, r *rawClient, read bool, next func(i int) []byte) {
	t.Helper()
	_ = r.conn.SetDeadline(time.Time{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			if _, err := r.conn.Write(next(i)); err != nil {
				return
			}
		}
	})
	if read {
		wg.Go(func() {
			b := make([]byte, 64<<10)
			for {
				if _, err := r.conn.Read(b); err != nil {
					return
				}
			}
		})
	}
	t.Cleanup(func() { _ = r.conn.Close(); wg.Wait() })
}

// encode makes frames of what a raw client would send.
func encode(do func(r *rawClient)) []byte {
	var b bytes.Buffer
	do(&rawClient{conn: &sink{Buffer: &b}})
	return b.Bytes()
}

type sink struct {
	net.Conn
	*bytes.Buffer
}

func (s *sink) Write(b []byte) (int, error) { return s.Buffer.Write(b) }
func (s *sink) Read(b []byte) (int, error)  { return s.Buffer.Read(b) }

func publishFrames(key string, header []byte, bodies ...[]byte) []byte {
	return encode(func(r *rawClient) {
		r.method(1, 60, 40, r.short(0), r.shortstr(""), r.shortstr(key), []byte{0})
		r.frame(frameHeader, 1, header)
		for _, b := range bodies {
			r.frame(frameBody, 1, b)
		}
	})
}

// plainHeader is a content header without properties.
func plainHeader(size uint64) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{0, 60, 0, 0}, size), 0, 0)
}

// slowWriters log in and send a message one byte at a time.
func slowWriters(t *testing.T, h *neighbourhood) {
	n := h.target
	together(100, func(int) {
		r := hostileClient(t, n)
		message := publishFrames("nowhere", plainHeader(100_000), make([]byte, 100_000))
		pour(t, r, true, func(i int) []byte {
			time.Sleep(10 * time.Millisecond)
			return message[i%len(message) : i%len(message)+1]
		})
	})
}

// endlessMessages begin on many connections and are never completed.
func endlessMessages(t *testing.T, h *neighbourhood) {
	n := h.target
	together(20, func(int) {
		r := hostileClient(t, n)
		r.openChannel(2)
		for ch := range uint16(2) {
			r.method(ch+1, 60, 40, r.short(0), r.shortstr(""), r.shortstr("nowhere"), []byte{0})
			r.header(ch+1, 16<<20, 0)
			for range 127 {
				r.frame(frameBody, ch+1, make([]byte, 128<<10))
			}
		}
	})
}

// endlessTransactions grow and are never committed.
func endlessTransactions(t *testing.T, h *neighbourhood) {
	n := h.target
	together(25, func(int) {
		r := hostileClient(t, n)
		r.method(1, 90, 10)
		r.expectMethod(1, 90, 11)
		message := publishFrames("nowhere", plainHeader(100_000), make([]byte, 100_000))
		for range 250 {
			r.write(message)
		}
	})
}

// fillQueue puts messages into a queue that goes with the test.
func fillQueue(t *testing.T, n *node, messages, size int) (queue string) {
	t.Helper()
	ch := open(t, n)
	queue = declare(t, ch, n, nil)
	body := make([]byte, size)
	publishMany(t, ch, queue, messages, func(int) amqp.Publishing { return amqp.Publishing{Body: body} })
	return queue
}

func neverAcknowledge(t *testing.T, h *neighbourhood) {
	n := h.target
	queue := fillQueue(t, n, 10_000, 1024)
	for range 10 {
		r := hostileClient(t, n)
		r.method(1, 60, 20, r.short(0), r.shortstr(queue), r.shortstr(""), []byte{0}, r.long(0))
		pour(t, r, true, func(int) []byte {
			time.Sleep(time.Second)
			return encode(func(r *rawClient) { r.frame(frameHeartbeat, 0, nil) })
		})
	}
	eventually(t, "all is given out", func() error {
		if left, err := readyOf(n, queue); err != nil || left > 0 {
			return fmt.Errorf("%d are ready, %v", left, err)
		}
		return nil
	})
}

func neverSettledGets(t *testing.T, h *neighbourhood) {
	n := h.target
	queue := fillQueue(t, n, 200, 100_000)
	get := encode(func(r *rawClient) { r.method(1, 60, 70, r.short(0), r.shortstr(queue), []byte{0}) })
	for range 4 {
		pour(t, hostileClient(t, n), true, func(int) []byte { return get })
	}
	eventually(t, "all is given out", func() error {
		if left, err := readyOf(n, queue); err != nil || left > 0 {
			return fmt.Errorf("%d are ready, %v", left, err)
		}
		return nil
	})
}

// readNothing starts consumers that read nothing, of a backlog larger than the memory for deliveries.
// Their small frames would make the node copy each body.
func readNothing(t *testing.T, h *neighbourhood) {
	n := h.target
	queue := fillQueue(t, n, 40, 4<<20)
	for i := range 20 {
		r := rawDial(t, n)
		r.toTune()
		r.method(0, 10, 31, r.short(2047), r.long(4096), r.short(0))
		r.method(0, 10, 40, r.shortstr("/"), r.shortstr(""), []byte{0})
		r.expectMethod(0, 10, 41)
		r.openChannel(1)
		r.method(1, 60, 10, r.long(0), r.short(uint16(i%2*30)), []byte{0})
		r.expectMethod(1, 60, 11)
		r.method(1, 60, 20, r.short(0), r.shortstr(queue), r.shortstr(""), []byte{0}, r.long(0))
		r.expectMethod(1, 60, 21)
	}
}

// unreadReplies sends direct replies to clients that do not read them.
func unreadReplies(t *testing.T, h *neighbourhood) {
	n := h.target
	together(15, func(int) {
		asker, server := hostileClient(t, n), hostileClient(t, n)
		asker.method(1, 60, 20, asker.short(0), asker.shortstr("amq.rabbitmq.reply-to"), asker.shortstr(""), []byte{2}, asker.long(0))
		asker.expectMethod(1, 60, 21)
		queue := unique(t) + fmt.Sprint(asker.conn.LocalAddr())
		server.method(1, 50, 10, server.short(0), server.shortstr(queue), []byte{4}, server.long(0))
		server.expectMethod(1, 50, 11)
		server.method(1, 60, 20, server.short(0), server.shortstr(queue), server.shortstr(""), []byte{2}, server.long(0))
		server.expectMethod(1, 60, 21)
		header := append(plainHeader(1), asker.shortstr("amq.rabbitmq.reply-to")...)
		binary.BigEndian.PutUint16(header[12:], 1<<9)
		asker.write(publishFrames(queue, header, []byte("?")))
		server.expectMethod(1, 60, 60)
		_, _, properties := server.readFrame()
		name := string(properties[15:])
		server.readFrame()
		answer := publishFrames(name, plainHeader(100_000), make([]byte, 100_000))
		for range 400 {
			server.write(answer)
		}
	})
}

// largeTables publishes headers as large as a frame, some deeply nested, to a headers exchange.
func largeTables(t *testing.T, h *neighbourhood) {
	n := h.target
	ch := open(t, n)
	queue := declare(t, ch, n, map[string]any{"x-max-length": int32(100)})
	for i := range 10 {
		must(t, ch.QueueBind(queue, "", "amq.headers", false, map[string]any{"x-match": "any", fmt.Sprint("h", i): "v"}))
	}
	var wide, deep []byte
	raw := &rawClient{}
	for len(wide) < 120_000 {
		wide = append(append(wide, raw.shortstr(fmt.Sprint("h", len(wide)))...), 't', 1)
	}
	for len(deep) < 20_000 {
		deep = append(append(append(raw.shortstr("t"), 'F'), raw.long(uint32(len(deep)))...), deep...)
	}
	for i, table := range [][]byte{wide, deep, wide, deep} {
		header := append(plainHeader(1), append(raw.long(uint32(len(table))), table...)...)
		binary.BigEndian.PutUint16(header[12:], 1<<13)
		message := encode(func(r *rawClient) {
			r.method(1, 60, 40, r.short(0), r.shortstr("amq.headers"), r.shortstr(""), []byte{0})
			r.frame(frameHeader, 1, header)
			r.frame(frameBody, 1, []byte("x"))
		})
		if i == 3 {
			message = append(message, encode(func(r *rawClient) { // and of a queue, again and again
				r.method(1, 50, 10, r.short(0), r.shortstr(queue+"-x"), []byte{8 | 16}, r.long(uint32(len(wide))), wide)
			})...)
		}
		pour(t, hostileClient(t, n), true, func(int) []byte { return message })
	}
}

func allChannels(t *testing.T, h *neighbourhood) {
	frames := encode(func(r *rawClient) {
		for ch := range uint16(2046) {
			r.method(ch+2, 20, 10, r.shortstr(""))
			r.method(ch+2, 85, 10, []byte{0})
		}
	})
	var clients []*rawClient
	for range 40 {
		clients = append(clients, hostileClient(t, h.target))
	}
	h.awaitRefusal(t, func() {
		for _, r := range clients {
			r.write(frames)
		}
	})
}

func comeAndGo(t *testing.T, h *neighbourhood) {
	n := h.target
	queue := declare(t, open(t, n), n, nil)
	for range 5 {
		pour(t, hostileClient(t, n), true, func(i int) []byte {
			return encode(func(r *rawClient) {
				tag := fmt.Sprint("t", i)
				r.method(1, 60, 20, r.short(0), r.shortstr(queue), r.shortstr(tag), []byte{8}, r.long(0))
				if i%10 > 0 {
					r.method(1, 60, 30, r.shortstr(tag), []byte{1})
				}
				if i%1000 == 999 { // what is left
					r.method(1, 20, 40, r.short(200), r.shortstr(""), r.short(0), r.short(0))
					r.method(1, 20, 10, r.shortstr(""))
				}
			})
		})
	}
}

func declareStorm(t *testing.T, h *neighbourhood) {
	n := h.target
	for c := range 5 {
		pour(t, hostileClient(t, n), true, func(i int) []byte {
			return encode(func(r *rawClient) {
				name := fmt.Sprintf("%s-%d-%d", unique(t), c, i)
				r.method(1, 50, 10, r.short(0), r.shortstr(name), []byte{4 | 8 | 16}, r.long(0))
				r.method(1, 50, 20, r.short(0), r.shortstr(name), r.shortstr("amq.topic"), r.shortstr(name), []byte{1}, r.long(0))
				if i%100 > 0 { // the answer shows the node when the client has gone
					r.method(1, 50, 40, r.short(0), r.shortstr(name), []byte{0})
				}
			})
		})
	}
}

// unreadAnswers sends requests without end and never reads the answers.
func unreadAnswers(t *testing.T, h *neighbourhood) {
	n := h.target
	queue := declare(t, open(t, n), n, nil)
	question := bytes.Repeat(encode(func(r *rawClient) {
		r.method(1, 60, 70, r.short(0), r.shortstr(queue), []byte{1})
		r.method(1, 20, 20, []byte{1})
	}), 100)
	for range 20 {
		pour(t, hostileClient(t, n), false, func(int) []byte { return question })
	}
}

// endlessRequests sends slow bodies, and many bodies of the largest size.
func endlessRequests(t *testing.T, h *neighbourhood) {
	n := h.target
	login := "Host: h\r\nAuthorization: Basic " + base64.StdEncoding.EncodeToString([]byte("guest:guest")) + "\r\n"
	request := func(text string) *rawClient {
		conn, err := net.DialTimeout("tcp", n.HTTP, patience)
		must(t, err)
		if _, err := conn.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		return &rawClient{t: t, conn: conn}
	}
	for range 50 {
		slow := request("POST /api/definitions HTTP/1.1\r\n" + login + "Content-Length: 60000000\r\n\r\n")
		pour(t, slow, true, func(int) []byte { time.Sleep(20 * time.Millisecond); return []byte(" ") })
	}
	large := bytes.Repeat([]byte(" "), 1<<20)
	for range 20 {
		pour(t, request("PUT /api/queues/%2F/q HTTP/1.1\r\n"+login+"Content-Length: 67108864\r\n\r\n"), true, func(int) []byte { return large })
	}
}

// blockedShovels moves a backlog to a broker that stops reading at the first message.
func blockedShovels(t *testing.T, h *neighbourhood) {
	n := h.target
	queue := fillQueue(t, n, 60, 4<<20)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	blocked := make(chan struct{}, 1000)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
			go func() { // a relay to another node, for as much as the handshake needs
				if broker, err := net.Dial("tcp", h.node(1).AMQP); err == nil {
					context.AfterFunc(t.Context(), func() { _ = broker.Close() })
					go func() { _, _ = io.Copy(conn, broker) }()
					if _, err := io.CopyN(broker, conn, 64<<10); err == nil {
						blocked <- struct{}{}
					}
				}
			}()
		}
	}()
	for i := range 20 {
		path, source := fmt.Sprint("parameters/shovel/%2F/s", i), []string{"amqp://", n.URL}[i%2]
		n.wantAPI(t, http.StatusCreated, http.MethodPut, path, map[string]any{"value": map[string]any{
			"src-uri": source, "src-queue": queue, "dest-uri": "amqp://" + l.Addr().String(), "dest-exchange": "amq.direct",
		}})
		t.Cleanup(func() { _, _ = n.Do(http.MethodDelete, "/api/"+path, nil) })
	}
	receive(t, "a blocked shovel", blocked)
	if ready, err := readyOf(n, queue); err != nil || ready == 0 {
		t.Errorf("the shovels hold the whole backlog: %v", err)
	}
}

// boundQueues declares durable queues, and binds each to an exchange with the key of its number.
func boundQueues(t *testing.T, ch *amqp.Channel, count int, exchange string, key func(i int) string) {
	t.Helper()
	for i := range count {
		name := fmt.Sprint("on-", exchange, i)
		_, err := ch.QueueDeclare(name, true, false, false, true, nil)
		must(t, err)
		must(t, ch.QueueBind(name, key(i), exchange, i < count-1, nil))
	}
}

// The attacks below ignore the answer: the broker may serve or refuse them.

// expensiveRouting matches many long keys against bindings full of wildcards.
func expensiveRouting(t *testing.T, h *neighbourhood) {
	ch := open(t, h.target)
	boundQueues(t, ch, 200, "amq.topic", func(i int) string {
		return strings.NewReplacer("0", "#.a.", "1", "#.*.").Replace(fmt.Sprintf("%08b", i)) + strings.Repeat("#.a.", 20) + "z"
	})
	var keys []any
	for i := range 400 {
		keys = append(keys, fmt.Sprint(strings.Repeat("a.", 120), i))
	}
	_ = ch.Publish("amq.topic", "a", false, false, amqp.Publishing{Headers: amqp.Table{"CC": keys}})
	_ = ch.ExchangeDeclarePassive("amq.topic", "topic", true, false, false, false, nil)
}

// hugeTransaction commits twenty million copies.
func hugeTransaction(t *testing.T, h *neighbourhood) {
	ch := open(t, h.target)
	boundQueues(t, ch, 400, "amq.fanout", func(int) string { return "" })
	must(t, ch.Tx())
	for range 50_000 {
		_ = ch.Publish("amq.fanout", "", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent})
	}
	_ = ch.TxCommit()
}

// deepFilters subscribes to filters of 30,000 levels.
func deepFilters(t *testing.T, h *neighbourhood) {
	conn, err := h.connect(t.Context(), nodePort{flag: "--mqtt-addr"})
	must(t, err)
	must(t, mqttLogin(conn, "tenant", "tenant"))
	body := "\x00\x01"
	for i := range 100 {
		body += mqttText(fmt.Sprint(i, strings.Repeat("/a", 30_000))) + "\x01"
	}
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	_, _ = conn.Write(mqttPacket(0x82, body))
	if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("SUBSCRIBE is neither answered nor refused")
	}
}

// deadLargeHeaders dead-letters a backlog whose bytes are all in its headers.
func deadLargeHeaders(t *testing.T, h *neighbourhood) {
	const count = 1000
	ch := open(t, h.target)
	declareDurable(t, ch, "failed")
	declareDurable(t, ch, "dead")
	headers := amqp.Table{"trace": strings.Repeat("x", 100_000)}
	publishMany(t, ch, "failed", count, func(int) amqp.Publishing { return amqp.Publishing{Headers: headers} })
	h.target.wantAPI(t, http.StatusCreated, http.MethodPut, "policies/%2F/dead", map[string]any{
		"pattern": "^failed$", "definition": map[string]any{"max-length": 1, "dead-letter-exchange": "", "dead-letter-routing-key": "dead"},
	})
	confirmed(t, ch, "", "failed", amqp.Publishing{})
	wantDepth(t, ch, "dead", count)
}

// readyOf returns how many messages of a queue are ready.
func readyOf(n *node, queue string) (ready int, err error) {
	var q struct {
		Ready int `json:"messages_ready"`
	}
	err = n.Get("/api/queues/%2F/"+queue, &q)
	return q.Ready, err
}
