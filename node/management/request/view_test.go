package request

import (
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"warren/fsm"
)

type viewNode struct{ Node }

func (viewNode) View(f func(*fsm.Machine)) { f(nil) }

func TestLongViewsLeaveHalfOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests, each = 8, 40 * time.Millisecond
		router, began := NewRouter(viewNode{}, nil, nil), time.Now()
		var all sync.WaitGroup
		for range requests {
			all.Go(func() {
				c := &Call{R: httptest.NewRequest("POST", "/", nil), router: router}
				if err := c.LongView(func(*fsm.Machine) { time.Sleep(each) }); err != nil {
					t.Error(err)
				}
			})
		}
		if all.Wait(); time.Since(began) != 2*requests*each {
			t.Errorf("%d views of %v took %v", requests, each, time.Since(began))
		}
	})
}
