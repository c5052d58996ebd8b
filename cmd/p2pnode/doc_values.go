package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/control"
)

// A versionFlag refuses "", which an unset shell variable gives and which would mean the latest version.
type versionFlag string

func (v *versionFlag) String() string { return string(*v) }
func (*versionFlag) Type() string     { return "version" }

func (v *versionFlag) Set(text string) error {
	if *v = versionFlag(text); text == "" {
		return usage("use a version from doc get --show-version")
	}
	return nil
}

const valuesUsage = "see lists and trees as apps do: /PATH holds keys and item IDs"

// readFlags are the flags of doc get. Each implies --values.
type readFlags struct {
	values, typed, showVersion bool
	at                         versionFlag
}

func (r *readFlags) addTo(f *pflag.FlagSet) {
	f.BoolVar(&r.values, "values", false, valuesUsage)
	f.BoolVar(&r.typed, "typed", false, "print JSON that names the types, such as {\"$text\":\"…\"}; implies --values")
	f.BoolVar(&r.showVersion, "show-version", false, "print the version on the first line, for --base; implies --values")
	f.Var(&r.at, "at", "print this version instead of the latest; implies --values")
}

// printValue is doc get --values.
func (a *app) printValue(ctx context.Context, b *backend, at control.DocPath, r readFlags) error {
	s, err := b.ReadDoc(ctx, at, control.ReadOptions{Version: string(r.at), Plain: !r.typed})
	if err != nil {
		return err
	}
	a.checkRecoverable(ctx, b, at.Doc)
	return a.result(s, func() error {
		if r.showVersion {
			if err := a.println(s.Version); err != nil {
				return err
			}
		}
		if r.typed {
			return a.println(string(s.Value))
		}
		return a.value(s.Value, s.Locked)
	})
}

// editFlags are the flags of the commands that change one value. --base implies --values.
type editFlags struct {
	values bool
	base   versionFlag
}

func (e *editFlags) addTo(f *pflag.FlagSet) {
	f.BoolVar(&e.values, "values", false, valuesUsage)
	f.Var(&e.base, "base", "the version that was read: edits since then are kept; implies --values")
}

func (e editFlags) given() bool { return e != editFlags{} }

// An operation is one element of the JSON that doc apply reads.
type operation struct {
	Action string `json:"action"`
	Path   string `json:"path"`
	Value  any    `json:"value,omitempty"`
}

// editValue makes one operation at a path, against a base version or the latest.
func (a *app) editValue(ctx context.Context, b *backend, at control.DocPath, base versionFlag, action string, value any) error {
	if at.Path == "" {
		return usage("invalid /PATH: name a key, as in /title")
	}
	ops, err := json.Marshal([]operation{{action, at.Path, value}})
	if err != nil {
		return err
	}
	return a.applied(b.EditDoc(ctx, at.Doc, bytes.NewReader(ops), control.EditOptions{Base: string(base)}))
}

// applied prints the version of an edit.
func (a *app) applied(e control.Applied, err error) error {
	if err != nil {
		return err
	}
	a.warnReplaced(e.Replaced)
	return a.result(e, func() error {
		if !e.Changed {
			a.note("no changes")
			return nil
		}
		return a.println(e.Version)
	})
}

// inputSizeMax bounds a value from standard input or an editor, in bytes. No edit holds more.
const inputSizeMax = 32 << 20

func readInput(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, inputSizeMax+1))
	if len(data) > inputSizeMax {
		return "", usage("the input exceeds %d MiB; store a file with p2pnode doc attach", inputSizeMax>>20)
	}
	return string(data), err
}

func docValuesCommands(a *app) []*cobra.Command {
	return []*cobra.Command{docApplyCommand(a), docChangesCommand(a), docSyncCommand(a)}
}

const unitUsage = "count positions in texts in runes (code points, the default), utf16 or bytes"

func docApplyCommand(a *app) *cobra.Command {
	var base versionFlag
	var unit string
	cmd := a.docAt("apply NAME", "Apply a JSON array of operations from standard input, atomically", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			return a.applied(b.EditDoc(cmd.Context(), args[0], a.stdin, control.EditOptions{Base: string(base), Unit: unit}))
		})
	cmd.Long = "Apply a JSON array of operations from standard input as one edit, and print the new version. The\n" +
		"actions are set, assign, delete, splice, add, insert and move; docs/control-api.md defines them."
	cmd.Flags().Var(&base, "base", "the version that the operations refer to (default: the latest)")
	cmd.Flags().StringVar(&unit, "unit", "", unitUsage)
	return cmd
}

func docChangesCommand(a *app) *cobra.Command {
	var after versionFlag
	var unit string
	cmd := a.docAt("changes NAME", "Print the document and then its changes as JSON lines, with their operations", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			return printEach(a, b.DocChanges(cmd.Context(), args[0], string(after), unit), func(c control.Change) error {
				return a.emit("item", c)
			})
		})
	cmd.Flags().Var(&after, "after", "start after this version, instead of with the whole document")
	cmd.Flags().StringVar(&unit, "unit", "", unitUsage)
	return cmd
}

func docSyncCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:       "sync [on|off]",
		Short:     "Print whether documents sync, or stop or resume that until the daemon restarts",
		ValidArgs: []string{"on", "off"},
		Args:      cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && args[0] != "on" && args[0] != "off" {
				return usage("invalid argument %q: use on or off", args[0])
			}
			c, err := a.daemon(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			state, err := c.DocsOnline(cmd.Context())
			if err == nil && len(args) > 0 {
				state, err = c.SetDocsOnline(cmd.Context(), args[0] == "on")
			}
			if err != nil {
				return err
			}
			return a.result(state, func() error { return a.println(map[bool]string{true: "on", false: "off"}[state.Online]) })
		},
	}
}

// catValue opens the attachment at a path of keys and item IDs.
func (b *backend) catValue(ctx context.Context, at control.DocPath, o control.CatOptions) (*control.Data, error) {
	s, err := b.ReadDoc(ctx, at, control.ReadOptions{})
	if err != nil {
		return nil, err
	}
	var v struct {
		Attachment struct{ Root string } `json:"$attachment"`
	}
	if json.Unmarshal(s.Value, &v) != nil || v.Attachment.Root == "" {
		return nil, &control.Error{Code: control.CodeUsage, Message: "the value at " + at.Path + " is not an attachment", Hint: "print it with p2pnode doc get --values"}
	}
	return b.DownloadAttachment(ctx, at.Doc, v.Attachment.Root, s.Version, o)
}
