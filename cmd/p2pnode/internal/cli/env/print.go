package env

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
)

// Display escapes untrusted text so that it fits on one line. Standard error and a terminal escape control characters
// by themselves, but must let line ends through.
func Display(text string) string { return terminal.Line(text) }

// Count returns n with a noun, such as "1 file" or "2 files". thing is the singular.
func Count[N int | int64](n N, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// Println prints a line of data, with names made fit for a terminal.
func (a *Env) Println(fields ...string) error {
	for i := range fields {
		fields[i] = Display(fields[i])
	}
	_, err := fmt.Fprintln(a.Stdout, strings.Join(fields, " "))
	return err
}

// Note prints a message on standard error, unless --quiet is set.
func (a *Env) Note(format string, args ...any) {
	if !a.Quiet {
		a.Warn(format, args...)
	}
}

// Warn is a note that --quiet does not suppress.
func (a *Env) Warn(format string, args ...any) {
	fmt.Fprintf(a.Stderr, "p2pnode: %s\n", Display(a.ForRepo(fmt.Sprintf(format, args...))))
}

// Emit prints an event in JSON.
func (a *Env) Emit(kind string, v any) error {
	_, err := a.Stdout.Write(control.EncodeEvent(kind, v))
	return err
}

// Result prints a command's result: v with --json, and otherwise by calling text.
func (a *Env) Result(v any, text func() error) error {
	if a.JSON {
		return a.Emit("result", v)
	}
	return text()
}

// PrintLines prints each line with Println.
func (a *Env) PrintLines(lines []string) error {
	for _, l := range lines {
		if err := a.Println(l); err != nil {
			return err
		}
	}
	return nil
}

// Flatten turns the JSON form of a value into sorted lines "key value", with nested keys joined by dots. Text and JSON
// output thus have the same content.
func Flatten(v any) ([]string, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber() // counters go beyond what a float64 keeps
	var tree any
	if err := d.Decode(&tree); err != nil {
		return nil, err
	}

	var lines []string
	var walk func(key string, v any)
	walk = func(key string, v any) {
		if key != "" {
			key += "."
		}
		switch v := v.(type) {
		case map[string]any:
			for k, v := range v {
				walk(key+k, v)
			}
		case []any:
			for i, v := range v {
				walk(fmt.Sprintf("%s%d", key, i), v)
			}
		default:
			lines = append(lines, fmt.Sprintf("%s %v", strings.TrimSuffix(key, "."), v))
		}
	}

	walk("", tree)
	slices.Sort(lines)
	return lines, nil
}

// NamesShown is how many names of a list a note shows.
const NamesShown = 5

// FirstFew lists the first few names, and counts the rest.
func FirstFew(names []string) string {
	if more := len(names) - NamesShown; more > 0 {
		return fmt.Sprintf("%s, and %d more", strings.Join(names[:NamesShown], ", "), more)
	}
	return strings.Join(names, ", ")
}

// End closes a stream of JSON events.
func (a *Env) End() error { return a.Result(nil, func() error { return nil }) }

// PrintAll prints a list, an item on each line. With --quiet, a line has only its first field.
func PrintAll[T any](a *Env, list iter.Seq2[T, error], fields func(T) []string) error {
	return PrintEach(a, list, func(v T) error {
		line := fields(v)
		if a.Quiet {
			line = line[:1]
		}
		return a.Item(v, line...)
	})
}

// PrintEach prints a list item by item, and then its end. It stops at the first error.
func PrintEach[T any](a *Env, list iter.Seq2[T, error], item func(T) error) error {
	for v, err := range list {
		if err == nil {
			err = item(v)
		}
		if err != nil {
			return err
		}
	}
	return a.End()
}

// Item prints one element of a list: v with --json, and otherwise the fields.
func (a *Env) Item(v any, fields ...string) error {
	if a.JSON {
		return a.Emit("item", v)
	}
	return a.Println(fields...)
}

// PrintPin prints a pin with its name, if it has one.
func (a *Env) PrintPin(p control.Pin) error {
	if p.Name == "" || a.Quiet {
		return a.Item(p, p.Cid)
	}
	return a.Item(p, p.Cid, p.Name)
}

// Size formats bytes in binary units.
func Size(bytes int64) string { return humanize.IBytes(uint64(max(0, bytes))) }
