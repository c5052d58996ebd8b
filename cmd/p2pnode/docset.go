package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/suggest"
)

func docSetCommand(a *app) *cobra.Command {
	cmd := a.docAt("set NAME /PATH VALUE", "Set a value: text, a number, or any JSON that doc get prints", cobra.ExactArgs(3),
		func(cmd *cobra.Command, b *backend, args []string) error {
			value, err := a.valueOf(args[2])
			if err != nil {
				return err
			}
			return a.edited(b.SetDoc(cmd.Context(), pathOf(args), value))
		})
	cmd.Long = "Set a value: null, true, false, a number, text, a JSON object, or a JSON array without objects or arrays in it.\n" +
		"Only what differs is changed, in one commit. An object at the path / replaces the whole document.\n\n" +
		"What has quotes around it is text: '\"true\"'. A number that would come out with other digits, as 1.10 or one of\n" +
		"20 digits would, is kept as text, and that is said."
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return &control.Error{Code: control.CodeUsage, Message: err.Error(), Hint: "a value that begins with - comes last, after --: p2pnode doc set NAME /PATH -- VALUE"}
	})
	return cmd
}

// valueOf is an argument as JSON that will be read as the argument is. Quoted text, arrays and objects are JSON
// already.
func (a *app) valueOf(arg string) (string, error) {
	if !utf8.ValidString(arg) {
		return "", usage("doc set: the value is not UTF-8")
	}
	if json.Valid([]byte(arg)) {
		if start := strings.TrimSpace(arg)[0]; strings.IndexByte(`"[{`, start) >= 0 || arg == "true" || arg == "false" || arg == "null" {
			return arg, nil
		}
		if keeps(arg) {
			return arg, nil
		}
		a.note("%s is kept as text: as a value of another kind it would be read as something else", display(arg))
	} else if regexp.MustCompile(`(?s)^\s*(\{.*:.*\}|\[.*[,"'“”].*\])\s*$`).MatchString(arg) {
		a.note("the value is kept as text, since it is not JSON: %s", whyNotJSON(arg))
	}
	text, err := json.Marshal(arg)
	return string(text), err
}

// whyNotJSON names the cause in what looks like an object or array.
func whyNotJSON(arg string) string {
	var syntax *json.SyntaxError
	if !errors.As(json.Unmarshal([]byte(arg), new(any)), &syntax) {
		return "it is malformed"
	}
	return cmp.Or(suggest.Stray(arg[max(0, syntax.Offset-1):]), syntax.Error())
}

// keeps tells whether a number has the same digits when it is read again.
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

// negativeLast has the negative number that doc set is given come after --, or it would be taken for a flag. It
// is the last argument in any case.
func negativeLast(args []string) []string {
	set := slices.Index(args, "set")
	if set < 1 || args[set-1] != "doc" || slices.Contains(args, "--") {
		return args
	}
	negative := regexp.MustCompile(`^-\.?[0-9]`)
	at := slices.IndexFunc(args, negative.MatchString)
	if at < set {
		return args
	}
	return append(slices.Concat(args[:at], args[at+1:]), "--", args[at])
}
