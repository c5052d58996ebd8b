package main

import (
	"fmt"
	"strings"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
)

// display makes a stranger's text fit for one line. Standard error and a terminal escape control
// characters by themselves, but must let line ends through.
func display(text string) string { return terminal.Line(text) }

// count is n things in words; thing is the singular.
func count[N int | int64](n N, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// println prints a line of data, with names made fit for a terminal.
func (a *app) println(fields ...string) error {
	for i := range fields {
		fields[i] = display(fields[i])
	}
	_, err := fmt.Fprintln(a.stdout, strings.Join(fields, " "))
	return err
}

// note prints a message on standard error, unless --quiet is set.
func (a *app) note(format string, args ...any) {
	if !a.quiet {
		a.warn(format, args...)
	}
}

// warn is a note that --quiet does not suppress.
func (a *app) warn(format string, args ...any) {
	fmt.Fprintf(a.stderr, "p2pnode: %s\n", display(a.forRepo(fmt.Sprintf(format, args...))))
}

// emit prints an event in JSON.
func (a *app) emit(kind string, v any) error {
	_, err := a.stdout.Write(control.EncodeEvent(kind, v))
	return err
}

// result prints the answer of a query: as JSON, or as text says.
func (a *app) result(v any, text func() error) error {
	if a.json {
		return a.emit("result", v)
	}
	return text()
}
