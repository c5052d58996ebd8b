package doc

import (
	"context"
	"encoding/json"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func docGetCommand(a *app) *cobra.Command {
	var flags readFlags
	cmd := a.docAt(env.Reads(), "get NAME [/PATH]", "Print a document or a value: text verbatim, other values as JSON with sorted keys", cobra.RangeArgs(1, 2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			file, err := a.readingsOf(cmd.Context(), b, args[0]) // first, so that its heads are not newer than the value
			if err != nil {
				return err
			}
			if flags != (readFlags{}) {
				return a.printValue(cmd.Context(), b, file, pathOf(args), flags)
			}
			v, err := b.GetDoc(cmd.Context(), pathOf(args))
			locked := 0
			if e := control.Explain(err); e == nil || (e.Code == control.CodeNotFound && e.Hint == "") { // the path may have vanished
				locked = a.checkRecoverable(cmd.Context(), b, args[0])
			}
			if err != nil {
				return err
			}
			if err := a.value(v, locked); err != nil {
				return err
			}
			heads := file.doc.Heads
			if file.doc.Locked > 0 {
				heads = nil // they will show more once the key has arrived
			}
			a.remember(cmd.Context(), file, readingOf(pathOf(args), heads, v))
			return nil
		})
	flags.addTo(cmd.Flags())
	return cmd
}

// value prints a document's value. A text is printed exactly, except that a terminal gets a final newline. Any other
// value is printed as JSON.
func (a *app) value(v json.RawMessage, locked int) error {
	return a.Result(control.Value{Value: v, Locked: locked}, func() error {
		var text string
		isText := json.Unmarshal(v, &text) == nil && string(v) != "null"
		if !isText {
			text = string(v) // the API has escaped its control characters
		}
		if (!isText || env.IsTerminal(a.Stdout)) && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		_, err := io.WriteString(a.Stdout, text)
		return err
	})
}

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
func (a *app) printValue(ctx context.Context, b *env.Backend, file readingsFile, at control.DocPath, r readFlags) error {
	s, err := b.ReadDoc(ctx, at, control.ReadOptions{Version: string(r.at), Plain: !r.typed})
	if err != nil {
		return err
	}
	a.checkRecoverable(ctx, b, at.Doc)
	err = a.Result(s, func() error {
		if r.showVersion {
			if err := a.Println(s.Version); err != nil {
				return err
			}
		}
		if r.typed {
			return a.Println(string(s.Value))
		}
		return a.value(s.Value, s.Locked)
	})
	if err == nil && r.at == "" { // an earlier version is read in order to restore it, which is a change
		a.remember(ctx, file, readingOf(at, headsOf(s.Version), s.Value))
	}
	return err
}

// catValue opens the attachment at a path of keys and item IDs.
func catValue(ctx context.Context, b *env.Backend, at control.DocPath, o control.CatOptions) (*control.Data, error) {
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
