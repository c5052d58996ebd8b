package notify

import "testing"

func TestLatchWakesEarlyAndLateWaiters(t *testing.T) {
	var early, late Latch
	done := early.Done()
	if early.IsSet() || Closed(done) {
		t.Fatal("the zero value is set")
	}
	for range 2 {
		early.Set()
		late.Set()
	}
	if !early.IsSet() || !Closed(done) || !Closed(late.Done()) {
		t.Error("a waiter has missed the event")
	}
}
