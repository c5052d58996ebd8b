package doc

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

func docSetCommand(a *app) *cobra.Command {
	var kind string
	var flags editFlags
	var stdin bool
	cmd := &cobra.Command{
		Use:   "set NAME /PATH VALUE",
		Short: "Set a value: text, a number, or any JSON that doc get prints",
		Args: func(cmd *cobra.Command, args []string) error {
			if stdin && len(args) > 2 {
				return env.Usage("doc set: give either VALUE or --stdin")
			}
			if stdin {
				return cobra.ExactArgs(2)(cmd, args)
			}
			return cobra.ExactArgs(3)(cmd, args)
		},
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if stdin { // before the repo is opened: the writer of the pipe may have it open
				if args, err = a.appendInput(args, kind); err != nil {
					return err
				}
			}
			return a.With(cmd.Context(), func(b *env.Backend) error {
				value, err := a.typedValue(kind, args[2])
				if err != nil {
					return err
				}
				return a.save(cmd.Context(), b, pathOf(args), flags, control.Save{Value: json.RawMessage(value)})
			})
		},
	}
	cmd.Long = "Set a value: null, true, false, a number, text, a JSON object, or a JSON array without nested\n" +
		"objects or arrays. One atomic edit records only the differences. An object at the path / replaces\n" +
		"the whole document. A scalar is always written, an array that keeps its length is replaced by index,\n" +
		"and a text from doc edit keeps the edits that have arrived since you read it.\n\n" +
		"A value in double quotes is text: '\"true\"'. A number whose digits would change, such as 1.10 or\n" +
		"a 20-digit integer, is stored as text, with a note on standard error. --type disables type\n" +
		"detection."
	cmd.Flags().StringVar(&kind, "type", "", "parse VALUE as number (rounded to 64 bits if needed), text or json")
	cmd.Flags().BoolVar(&stdin, "stdin", false, "read VALUE from standard input")
	flags.addTo(cmd.Flags())
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if errors.As(err, new(*control.Error)) { // a known flag has refused its value
			return env.Usage("%v", err)
		}
		return &control.Error{Code: control.CodeUsage, Message: err.Error(), Hint: "put -- before a value that begins with a dash: p2pnode doc set NAME /PATH -- VALUE"}
	})
	return cmd
}

// nearlyJSON matches a malformed object or array, and a quoted key in braces behind a comment or other text.
const nearlyJSON = `(?s)^\s*(\{.*:.*\}|\[.*[,"'“”].*\])\s*$|^\s*[\[{]\s*"|\{\s*"[^"]*"\s*:`

// warnReplaced says that a text has replaced a map or list, however little it looked like JSON.
func (a *app) warnReplaced(what string) {
	if what != "" {
		a.Warn("a text has replaced a %s; doc log and doc at show the old value, and doc set --type json refuses malformed JSON", what)
	}
}

// appendInput adds standard input to the arguments. A text keeps its final newline, and JSON does not.
func (a *app) appendInput(args []string, kind string) ([]string, error) {
	input, err := readValue(a.Stdin)
	if bare := textfile.Decode([]byte(input)); kind != "text" && json.Valid(bare) {
		input = strings.TrimSpace(string(bare))
	}
	return append(args, input), err
}

// typedValue is an argument as JSON, by the flag --type.
func (a *app) typedValue(kind, arg string) (string, error) {
	if !utf8.ValidString(arg) {
		return "", env.Usage("invalid VALUE: not UTF-8")
	}
	switch kind {
	case "":
		return a.valueOf(arg)
	case "number":
		return a.numberOf(arg)
	case "text":
		text, err := json.Marshal(arg)
		return string(text), err
	case "json":
		if !json.Valid([]byte(arg)) {
			return "", env.Usage("invalid VALUE: not JSON: %s", whyNotJSON(arg))
		}
		return arg, nil
	}
	return "", env.Usage("invalid --type %q: use number, text or json", kind)
}

// numberOf is a decimal number as JSON: an int64, or else the nearest float64.
func (a *app) numberOf(arg string) (string, error) {
	arg = strings.TrimSpace(arg)
	if n, err := strconv.ParseInt(arg, 10, 64); err == nil {
		return strconv.FormatInt(n, 10), nil
	}
	f, err := strconv.ParseFloat(arg, 64)
	if err != nil || strings.Trim(arg, "0123456789+-.eE") != "" { // ParseFloat also takes NaN, Inf and hexadecimal
		return "", env.Usage("invalid VALUE %q: use a decimal number that fits in 64 bits, such as 42 or 1.5", arg)
	}

	// Compare as exact fractions, so that another spelling of the same number does not count as rounding.
	nearest := strconv.FormatFloat(f, 'e', -1, 64)
	given, ok := new(big.Rat).SetString(arg)
	if kept, _ := new(big.Rat).SetString(nearest); !ok || given.Cmp(kept) != 0 {
		a.Note("rounded %s to %v", arg, f)
	}
	return nearest, nil
}

// valueOf detects the type of an argument, and returns it as JSON. Quoted text, arrays, objects, true, false and null
// are JSON already, and so is a number that keeps its spelling. Anything else becomes a text.
func (a *app) valueOf(arg string) (string, error) {
	if json.Valid([]byte(arg)) {
		if start := strings.TrimSpace(arg)[0]; strings.IndexByte(`"[{`, start) >= 0 || arg == "true" || arg == "false" || arg == "null" {
			return arg, nil
		}
		if keeps(arg) {
			return arg, nil
		}
		a.Note("stored %s as text, because a number would not keep its exact spelling; use --type number to store a number", env.Display(arg))
	} else if regexp.MustCompile(nearlyJSON).MatchString(arg) {
		a.Note("stored the value as text, because it is not valid JSON: %s", whyNotJSON(arg))
	}
	text, err := json.Marshal(arg)
	return string(text), err
}

// whyNotJSON names the cause in what looks like an object or array.
func whyNotJSON(arg string) string {
	var syntax *json.SyntaxError
	if !errors.As(json.Unmarshal([]byte(arg), new(any)), &syntax) {
		return "syntax error"
	}
	return cmp.Or(suggest.Stray(arg[max(0, syntax.Offset-1):]), syntax.Error())
}

// keeps reports whether a number has the same digits when it is read again.
func keeps(number string) bool {
	if n, err := strconv.ParseInt(number, 10, 64); err == nil {
		return strconv.FormatInt(n, 10) == number
	}
	f, err := strconv.ParseFloat(number, 64)
	if err != nil {
		return false
	}
	again, err := json.Marshal(f)
	return err == nil && string(again) == number
}

// edited prints the commit of an edit.
func (a *app) edited(e control.Edited, err error) error {
	if err != nil {
		return err
	}
	a.warnReplaced(e.Replaced)
	return a.Result(e, func() error {
		if e.Commit == "" {
			a.Note("no changes")
			return nil
		}
		return a.Println(e.Commit)
	})
}

func docRmCommand(a *app) *cobra.Command {
	var flags editFlags
	cmd := a.docAt(env.Writes(), "rm NAME /PATH", "Remove a value; concurrent edits by other authors survive", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if flags.given() {
				return a.applied(editValue(cmd.Context(), b, pathOf(args), flags.version(), "delete", nil))
			}
			return a.edited(b.RemoveDoc(cmd.Context(), pathOf(args)))
		})
	flags.addTo(cmd.Flags())
	return cmd
}
