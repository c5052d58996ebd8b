package doc

import (
	"bytes"
	"context"
	"encoding/json"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// A versionFlag refuses "", which an unset shell variable gives and which would mean the latest version.
type versionFlag string

func (v *versionFlag) String() string { return string(*v) }

func (*versionFlag) Type() string { return "version" }

func (v *versionFlag) Set(text string) error {
	*v = versionFlag(text)
	if text == "" {
		return env.Usage("use a version from doc get --show-version")
	}
	return nil
}

const valuesUsage = "see lists and trees as apps do: /PATH holds keys and item IDs"

// editFlags are the flags of the commands that change one value. --base implies --values.
type editFlags struct {
	values bool
	base   versionFlag
}

func (e *editFlags) addTo(f *pflag.FlagSet) {
	f.BoolVar(&e.values, "values", false, valuesUsage)
	f.Var(&e.base, "base", "the version that was read, whose later edits are kept, or latest to overwrite them; implies --values")
}

func (e editFlags) given() bool { return e != editFlags{} }

// latest is the base that overwrites what has arrived since the value was read.
const latest versionFlag = "latest"

// version returns the version that --base names, if any.
func (e editFlags) version() versionFlag {
	if e.base == latest {
		return ""
	}
	return e.base
}

// An operation is one element of the JSON that doc apply reads.
type operation struct {
	Action string `json:"action"`
	Path   string `json:"path"`
	Value  any    `json:"value,omitempty"`
}

// editValue makes one operation at a path, against a base version or the latest.
func editValue(ctx context.Context, b *env.Backend, at control.DocPath, base versionFlag, action string, value any) (control.Applied, error) {
	if at.Path == "" {
		return control.Applied{}, env.Usage("invalid /PATH: name a key, as in /title")
	}
	ops, err := json.Marshal([]operation{{action, at.Path, value}})
	if err != nil {
		return control.Applied{}, err
	}
	return b.EditDoc(ctx, at.Doc, bytes.NewReader(ops), control.EditOptions{Base: string(base)})
}

// applied prints the version of an edit.
func (a *app) applied(e control.Applied, err error) error {
	if err != nil {
		return err
	}
	a.warnReplaced(e.Replaced)
	return a.Result(e, func() error {
		if !e.Changed {
			a.Note("no changes")
			return nil
		}
		return a.Println(e.Version)
	})
}

// inputSizeMax bounds a value from standard input or an editor, in bytes. No edit holds more.
const inputSizeMax = 32 << 20

func readInput(r io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, inputSizeMax+1))
	if len(data) > inputSizeMax {
		return "", env.Usage("the input exceeds %d MiB; store a file with p2pnode doc attach", inputSizeMax>>20)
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
	cmd := a.docAt(env.Writes(), "apply NAME", "Apply a JSON array of operations from standard input, atomically", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.applied(b.EditDoc(cmd.Context(), args[0], a.Stdin, control.EditOptions{Base: string(base), Unit: unit}))
		})
	cmd.Long = "Apply a JSON array of operations from standard input as one edit, and print the new version. The\n" +
		"actions are set, assign, delete, splice, add, insert and move; docs/reference/control-api.md defines them."
	cmd.Flags().Var(&base, "base", "the version that the operations refer to (default: the latest)")
	cmd.Flags().StringVar(&unit, "unit", "", unitUsage)
	return cmd
}

func docSyncCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "sync [on|off]",
		Short:       "Print whether documents sync, or stop or resume that until the daemon restarts",
		ValidArgs:   []string{"on", "off"},
		Args:        cobra.MaximumNArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && args[0] != "on" && args[0] != "off" {
				return env.Usage("invalid argument %q: use on or off", args[0])
			}
			c, err := a.Daemon(cmd.Context())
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
			return a.Result(state, func() error { return a.Println(map[bool]string{true: "on", false: "off"}[state.Online]) })
		},
	}
}
