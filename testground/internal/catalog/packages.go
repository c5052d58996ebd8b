package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A goPackage is a package of the module that has tests.
type goPackage struct {
	path        string // such as ./gossip
	code, tests string // the text of its files
	testImports []string
}

func listPackages(ctx context.Context, root string) (packages []goPackage, err error) {
	list := exec.CommandContext(ctx, "go", "list", "-tags=campaign", "-json=Dir,GoFiles,TestGoFiles,XTestGoFiles,TestImports,XTestImports", "./...")
	list.Dir, list.Stderr = root, os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, err
	}

	for all := json.NewDecoder(bytes.NewReader(out)); all.More(); {
		var listed struct {
			Dir                                                           string
			GoFiles, TestGoFiles, XTestGoFiles, TestImports, XTestImports []string
		}
		if err := all.Decode(&listed); err != nil {
			return nil, err
		}
		p := goPackage{path: "." + filepath.ToSlash(strings.TrimPrefix(listed.Dir, root)), testImports: append(listed.TestImports, listed.XTestImports...)}
		if p.code, err = readAll(listed.Dir, listed.GoFiles); err != nil {
			return nil, err
		}
		if p.tests, err = readAll(listed.Dir, append(listed.TestGoFiles, listed.XTestGoFiles...)); err != nil {
			return nil, err
		}
		if p.tests != "" {
			packages = append(packages, p)
		}
	}
	return packages, nil
}

func readAll(dir string, names []string) (string, error) {
	var all strings.Builder
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return "", err
		}
		all.Write(text)
	}
	return all.String(), nil
}

// fuzzSteps runs each fuzz target, since go test fuzzes only one at a time.
func (s settings) fuzzSteps(packages []goPackage) (steps []step) {
	target := regexp.MustCompile(`(?m)^func (Fuzz\w*)\(`)
	for _, p := range packages {
		for _, m := range target.FindAllStringSubmatch(p.tests, -1) {
			steps = append(steps, goTest(p.path+" -run ^$ -fuzzminimizetime 1x -fuzz ^"+m[1]+"$", s.size("-fuzztime", "1x", "20s")))
		}
	}
	return steps
}

// raceSteps runs the race detector: at the short size on the quick tests of concurrent packages, and otherwise on all tests.
func (s settings) raceSteps(packages []goPackage) []step {
	var bubbles, others []string
	for _, p := range packages {
		switch {
		case p.path == schedules, s.short && !p.isConcurrent():
		case p.hasBubbles():
			bubbles = append(bubbles, p.path)
		default:
			others = append(others, p.path)
		}
	}

	// Timers of a synctest bubble that fire on two processors at once crash the detector (golang/go#78156).
	// One processor still finds unsynchronised accesses.
	steps := []step{s.raceTest("-cpu 1", bubbles...), s.raceTest("", others...)}
	if !s.short {
		steps = append(steps, s.raceTest(schedules+" -converge.schedules 300 -converge.private 20"))
	}
	return steps
}

// schedules is the package of the CRDT's random schedules. They start hardly any goroutines, so a few suffice.
const schedules = "./crdt/internal/crdttest"

func (s settings) raceTest(words string, packages ...string) step {
	flags := "-race " + s.size("-timeout", "40m", "3h")
	// The arithmetic of keys touches only its own memory, but would cause half of the detector's work.
	for _, arithmetic := range []string{"edwards25519", "nistec", "mlkem"} {
		flags += " -gcflags=crypto/internal/fips140/" + arithmetic + "/...=-race=false"
	}
	return goTest(flags+" "+words, packages...).with("CGO_ENABLED=1", "GORACE=atexit_sleep_ms=0", pick(s, quickTests, allTests))
}

// isConcurrent reports whether p belongs to the product, and starts goroutines or is called by many.
// Package crdt is left out, since the replica's tests run its goroutines too.
func (p goPackage) isConcurrent() bool {
	if regexp.MustCompile(`^\./(examples|internal/testbed|testground)(/|$)|^\./crdt$`).MatchString(p.path) {
		return false
	}
	shared := []string{"./internal/content/denylist", "./internal/net/handshake", "./internal/fsio/outfile", "./kubo/internal/mfs"}
	return slices.Contains(shared, p.path) || regexp.MustCompile(`(?m)^\s*go [\w.]+\(|\.Go\(|AfterFunc\(`).MatchString(p.code)
}

// hasBubbles reports whether p's tests run in virtual time, by themselves or through the simulator and its network.
func (p goPackage) hasBubbles() bool {
	return regexp.MustCompile(`/testground|/testbed/fabric|testing/synctest`).MatchString(p.path + " " + strings.Join(p.testImports, " "))
}
