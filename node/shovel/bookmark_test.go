package shovel

import (
	"errors"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// A message that has begun to arrive may take any time: the link may be slow, or the budget full.
func TestResumeLimit(t *testing.T) {
	const prefetch = 5
	for begun, want := range []error{errRedeclared, errEnded} {
		overdue, deliveries := make(chan time.Time), make(chan amqp.Delivery)
		l := &link{
			Worker: New(&Shovel{Source: Source{DeleteAfter: Never}}, Config{}),
			src:    &end{socket: &socket{}}, pending: make(chan flight, prefetch), cursor: cursor{overdue: overdue},
		}
		l.src.socket.messages.Store(int64(prefetch - begun))
		go func() {
			overdue <- time.Time{}
			close(deliveries)
		}()
		if err := l.forward(t.Context(), deliveries, nil); !errors.Is(err, want) {
			t.Errorf("%d messages have begun: got %v, want %v", begun, err, want)
		}
	}
}
