package runner

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSweep: a second sweep makes only the runs that the first has not kept.
func TestSweep(t *testing.T) {
	c, dir := newConsole(t, ChildCommand), t.TempDir()
	args := append(strings.Fields("sweep gossip -vary peers=3,4 -set messages=1 -jobs 2 -show hops:count -seeds 1"), "-keep", dir, "-out", dir)
	c.do(t, ExitOK, args...)
	c.Child = []string{filepath.Join(dir, "no-program")}
	c.do(t, ExitFailed, append(args, "-seeds", "1..2")...)
	c.says(t, "start run", "-peers 4 -seed 2", "2 of 4 runs were kept from another build")
	if table, _ := os.ReadFile(filepath.Join(dir, "sweep.csv")); !strings.Contains(string(table), "\n4,hops,count,number,3,3,3,0.000,1,2,1\n") {
		t.Errorf("got %s", table)
	}
	for args, want := range map[string]string{
		"-vary degre=1,2": "did you mean degree?", "-vary degree=": "such as", "-vary peers=5,x": "whole number", "-vary peers=5,1": "at least 2",
		"-vary size=1 -set size=2": "both set and varied", "-vary size=1 -vary size=2": "twice", "-show hops:p42": "p99", "-seed 3": "-seeds",
		"-seeds 1..9000 -vary size=1,2": "more than 10000 runs", "-jobs 0": "-jobs",
	} {
		c.do(t, ExitUsage, strings.Fields("sweep gossip "+args)...)
		c.says(t, want)
	}
}

// TestSweepOfSeedsAlone: without -vary, -peers sets the size of the one combination.
func TestSweepOfSeedsAlone(t *testing.T) {
	c := newConsole(t, ChildCommand)
	c.do(t, ExitOK, strings.Fields("sweep flash-crowd -floor machine -peers 3 -set size=100000 -seeds 1")...)
	c.says(t, "3 peers", "median")
}
