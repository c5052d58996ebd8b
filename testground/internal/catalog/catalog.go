// Package catalog lists the project's campaigns and benchmarks, and runs them by name. table.go has the size, the
// needs and the seeds of each, and docs/develop/testing.md says what they check.
//
// Invariant: a campaign is a list of plain commands, and each is printed as one would type it in the module's root.
package catalog

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A campaign is a row of the table.
type campaign struct {
	name, doc string
	nightly   bool
	needs     []need

	setup   []step // a failure here ends the campaign
	steps   []step // all of them run, even after a failure
	cleanup []step // these run even after an interrupt
	// find returns further steps, which depend on the module's packages.
	find func([]goPackage) []step
}

// A step is a command, which runs in the module's root.
type step struct {
	env  []string
	args []string // the program comes first
}

// command splits words at spaces, and adds the arguments in more as they are, except empty ones.
func command(words string, more ...string) step {
	args := append(strings.Fields(words), more...)
	return step{args: slices.DeleteFunc(args, func(arg string) bool { return arg == "" })}
}

// goTest is go test with the campaigns and all tests on. Words may begin with -C and a folder.
func goTest(words string, more ...string) step {
	s := command("go test "+words, more...)
	at := 2
	if s.args[at] == "-C" { // go accepts it only as the first flag
		at += 2
	}
	s.args = slices.Insert(s.args, at, "-tags=campaign", "-count=1")
	return s.with(allTests)
}

// testground is a command of the simulator.
func testground(words string, more ...string) step {
	return command("go run ./testground "+words, more...)
}

const (
	allTests   = "P2PNODE_LONG=nightly"
	quickTests = "P2PNODE_LONG=0"
)

// with sets variables, given as NAME=VALUE.
func (s step) with(variables ...string) step {
	for _, v := range variables {
		name, _, _ := strings.Cut(v, "=")
		s.env = slices.DeleteFunc(slices.Clone(s.env), func(old string) bool { return strings.HasPrefix(old, name+"=") })
		s.env = append(s.env, v)
	}
	return s
}

// on builds for another system, such as linux/arm.
func (s step) on(system string) step {
	goos, goarch, _ := strings.Cut(system, "/")
	return s.with("GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0")
}

// String returns the step as a line for a shell.
func (s step) String() string {
	var words []string
	for _, v := range s.env {
		name, value, _ := strings.Cut(v, "=")
		words = append(words, name+"="+quote(value))
	}
	for _, arg := range s.args {
		words = append(words, quote(arg))
	}
	return strings.Join(words, " ")
}

func quote(word string) string {
	if regexp.MustCompile(`^[\w./:=,+-]+$`).MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// allSteps returns the campaign's steps, with those that it has to find.
func (c campaign) allSteps(ctx context.Context, root string) ([]step, error) {
	if c.find == nil {
		return c.steps, nil
	}
	packages, err := listPackages(ctx, root)
	if err != nil {
		return nil, fmt.Errorf("list the module's packages: %w", err)
	}
	return append(c.find(packages), c.steps...), nil
}
