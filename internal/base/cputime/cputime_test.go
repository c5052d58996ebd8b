package cputime

import (
	"testing"
	"time"
)

func TestUsedGrowsFromZero(t *testing.T) {
	first := Used()
	if first < 0 || first > time.Hour {
		t.Fatalf("a new process has used %v, want almost nothing", first)
	}
	for began := time.Now(); Used() <= first; {
		if time.Since(began) > time.Minute {
			t.Fatalf("the process has used %v after a busy minute, want more than %v", Used(), first)
		}
	}
}
