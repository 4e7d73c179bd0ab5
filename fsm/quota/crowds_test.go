package quota

import "testing"

// TestQoS0BacklogsLeaveRoom broadcasts to subscribers that read nothing.
func TestQoS0BacklogsLeaveRoom(t *testing.T) {
	const message = 100
	for _, stuck := range []int64{1, 200, 10_000} {
		_, all := newAccounts(1)
		a, each := all[0], Load{}
		for a.MaxMessages = 200 << 20; !a.Crowds(each) && a.Messages < a.MaxMessages; each.Bytes += message {
			a.AddMessages(stuck*message, 0)
		}
		if a.NearlyFull() != None || a.Messages < a.MaxMessages*3/4 {
			t.Errorf("%d backlogs hold %d of %d bytes", stuck, a.Messages, a.MaxMessages)
		}
		if stuck <= 200 && a.Crowds(Load{Bytes: 512 << 10}) {
			t.Errorf("%d backlogs leave no room for a burst", stuck)
		}
	}
}
