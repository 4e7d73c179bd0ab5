package request

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
)

// TestLimiterServesTheSmallestFirst checks that a client that holds nothing passes the waiting
// requests of others, and what those are told.
func TestLimiterServesTheSmallestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimiter("things", 4, 2)
		type result struct {
			client string
			status int
		}
		results := make(chan result, 10)
		for _, client := range []string{"a", "a", "b", "b", "a", "b", "c"} {
			go func() {
				r := result{client, 200}
				if f, ok := errors.AsType[*Failure](l.acquire(context.Background(), client, 1, false)); ok {
					r.status = f.Status
				}
				results <- r
			}()
			synctest.Wait()
		}
		for range 4 {
			<-results
		}
		l.release("a", 1)
		if r := <-results; r != (result{"c", 200}) {
			t.Errorf("first came %v", r)
		}
		if rest := []result{<-results, <-results}; !slices.Contains(rest, result{"a", 503}) || !slices.Contains(rest, result{"b", 429}) {
			t.Errorf("then came %v", rest)
		}
		l.release("a", 1)
		l.release("b", 2)
		l.release("c", 1)
		if l.used != 0 || len(l.clients) != 0 {
			t.Errorf("%d used by %d clients", l.used, len(l.clients))
		}
	})
}
