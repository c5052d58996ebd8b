//go:build campaign

package main

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func holds(t *testing.T, steps []*Service, want ...string) {
	t.Helper()
	for _, s := range steps {
		if got := s.Bookings(); !slices.Equal(got, want) {
			t.Errorf("%s holds %v, want %v", s.name, got, want)
		}
	}
}

func TestFailedAndAbandonedTripsAreCompensated(t *testing.T) {
	var out bytes.Buffer
	steps := newServices()
	if err := run(t.Context(), steps, &out); err != nil {
		t.Fatal(err)
	}
	holds(t, steps, "Rome")
	for _, want := range []string{"Rome: booked", "Oslo: cancelled", "hotel [Lima Rome]", "abandoned: cancelled"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("printed %q, want %q in it", out.String(), want)
		}
	}
}

// Bob is cut off after each number of steps, and takes Ann for dead while she goes on.
func TestPartitionLeavesAllOrNothing(t *testing.T) {
	for done := range len(newServices()) + 1 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		steps := newServices()
		ann, bob, err := startPair(ctx, steps)
		if err != nil {
			t.Fatal(err)
		}
		began := ann.begin(ctx, "Lima")
		for _, s := range steps[:done] {
			s.Book("Lima")
		}
		bob.app.SetOnline(false)
		byBob, err1 := bob.await(ctx, "Lima")
		for _, s := range steps[done:] {
			s.Book("Lima")
		}
		byAnn, err2 := ann.settle(ctx, "Lima")
		if err := errors.Join(began, err1, err2, ann.stop(), bob.stop()); err != nil {
			t.Fatal(err)
		}
		want, bookings := Cancelled, []string(nil)
		if done == len(steps) {
			want, bookings = Booked, []string{"Lima"}
		}
		if holds(t, steps, bookings...); byAnn != want || byBob != want {
			t.Errorf("after %d steps: %s by Ann and %s by Bob, want %s", done, byAnn, byBob, want)
		}
	}
}
