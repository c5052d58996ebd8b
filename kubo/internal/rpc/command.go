package rpc

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// many is the argsMax of a command that takes any number of arguments.
const many = -1

// command is a row of the command table.
type command struct {
	run func(context.Context, *call) error

	// arg names the arguments in errors. argsMin are required, and those beyond argsMax are ignored.
	arg              string
	argsMin, argsMax int
	// body says what the multipart body holds.
	body bodyUse

	// The options by type, separated by spaces. "recursive|r" has two names, and is read by the first. Other options
	// are ignored, as Kubo ignores those that it does not know.
	bools, ints, texts string
	// refused lists options of Kubo that would change the result and are not implemented. They may only be false.
	refused string

	// endless marks a command that runs until it is cancelled. Shutdown does not wait for it.
	endless bool
}

type bodyUse int

const (
	bodyIgnored bodyUse = iota
	bodyArgs            // optional; one argument a line, which is how the ipfs command passes its standard input
	bodyFiles           // required; read with call.nextPart
)

// options are the parsed options of a call, by their first names. A declared option that is absent is nil.
type options map[string]any

// parseOptions reads the options that cmd declares, and those that every command takes. An option may be given only
// once, under any of its names.
func parseOptions(query url.Values, cmd command) (options, error) {
	o := make(options)
	for _, kind := range []struct {
		names string
		parse func(string) (any, error)
	}{
		{cmd.bools + " offline", parseBool},
		{cmd.ints, parseInt},
		{cmd.texts + " timeout encoding|enc cid-base", func(text string) (any, error) { return text, nil }},
		{cmd.refused, parseRefused},
	} {
		for option := range strings.FieldsSeq(kind.names) {
			name, _, _ := strings.Cut(option, "|")
			var values []string
			for alias := range strings.SplitSeq(option, "|") {
				values = append(values, query[alias]...)
			}

			// An absent option gets an entry too, so that has can tell it from an undeclared one.
			o[name] = nil
			if len(values) == 0 {
				continue
			}
			if len(values) > 1 {
				return nil, fmt.Errorf("read option %q: it is given %d times", name, len(values))
			}
			var err error
			if o[name], err = kind.parse(values[0]); err != nil {
				return nil, fmt.Errorf("read option %q: %w", name, err)
			}
		}
	}
	return o, nil
}

// parseBool takes a bare flag for true, and Python's True and False.
func parseBool(text string) (any, error) {
	if text == "" {
		return true, nil
	}
	v, err := strconv.ParseBool(strings.ToLower(text))
	if err != nil {
		return nil, fmt.Errorf("%.40q is not true or false", text)
	}
	return v, nil
}

func parseInt(text string) (any, error) {
	v, err := strconv.ParseInt(text, 0, 64)
	if err != nil {
		return nil, fmt.Errorf("%.40q is not an integer", text)
	}
	return v, nil
}

func parseRefused(text string) (any, error) {
	if v, _ := parseBool(text); v != false {
		return nil, unsupported("it")
	}
	return false, nil
}

// has reports whether the client gave the option.
func (o options) has(name string) bool {
	v, declared := o[name]
	if !declared {
		panic("kuborpc: option " + name + " is not in the command's row")
	}
	return v != nil
}

func (o options) bool(name string, absent bool) bool     { return option(o, name, absent) }
func (o options) int(name string, absent int64) int64    { return option(o, name, absent) }
func (o options) text(name string, absent string) string { return option(o, name, absent) }

func option[T any](o options, name string, absent T) T {
	if !o.has(name) {
		return absent
	}
	return o[name].(T)
}
