package doc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

func docEditCommand(a *app) *cobra.Command {
	var flags editFlags
	var editor bool
	cmd := &cobra.Command{
		Use:   "edit NAME /PATH",
		Short: "Replace a text with standard input or in an editor, committing only the differences",
		Long: "Replace a text with standard input, as one edit that records only the differences.\n\n" +
			"The input is compared with the text that doc get last printed, or that you last saved, so edits that\n" +
			"have arrived since are kept. If you have read none, deleting another device's text is refused.\n" +
			"--base names another version, and --base latest overwrites. --editor opens the text in $VISUAL or\n" +
			"$EDITOR, and uses the version that it has shown as the base.",
		Args:        cobra.ExactArgs(2),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, at := cmd.Context(), pathOf(args)
			if editor {
				return a.editInEditor(ctx, at, flags.version())
			}
			if f, ok := a.Stdin.(*os.File); ok && env.IsTerminal(f) {
				a.Note("reading the new text from standard input; to open an editor instead, add --editor")
			}
			return a.editText(ctx, at, flags, a.Stdin)
		},
	}
	flags.addTo(cmd.Flags())
	cmd.Flags().BoolVarP(&editor, "editor", "e", false, "edit the text in $VISUAL or $EDITOR; implies --values")
	return cmd
}

// readValue reads a text for a document. That keeps UTF-8 byte for byte, with its byte order mark.
func readValue(r io.Reader) (string, error) {
	input, err := readInput(r)
	if err != nil || utf8.ValidString(input) {
		return input, err
	}
	return string(textfile.Decode([]byte(input))), nil
}

// editText replaces a text. It reads the input before it opens the repo, which the writer of a pipe may have open.
func (a *app) editText(ctx context.Context, at control.DocPath, flags editFlags, r io.Reader) error {
	text, err := readValue(r)
	if err != nil {
		return err
	}
	if !utf8.ValidString(text) {
		return &control.Error{Code: control.CodeUsage, Message: "read text: not UTF-8", Hint: "save the file as UTF-8, or convert it: iconv -f LATIN1 -t UTF-8 FILE"}
	}
	value, err := json.Marshal(text)
	if err != nil {
		return err
	}
	return a.With(ctx, func(b *env.Backend) error {
		return a.save(ctx, b, at, flags, control.Save{Value: value, Text: true})
	})
}

// editInEditor lets the user edit a text, and stores the result against the version that was shown. It does not hold
// the repo while the editor is open. It keeps the draft's file only if that has changes that were not stored.
func (a *app) editInEditor(ctx context.Context, at control.DocPath, base versionFlag) error {
	var shown string
	err := a.With(ctx, func(b *env.Backend) (err error) {
		shown, base, err = readText(ctx, b, at, base)
		return err
	})
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "p2pnode-edit-") // only its owner can read it, and the editor's backups in it
	if err != nil {
		return err
	}
	draft := filepath.Join(dir, "text.txt")
	if err := os.WriteFile(draft, []byte(shown), 0o600); err != nil {
		return errors.Join(err, outfile.RemoveAll(dir))
	}

	editorErr := a.runEditor(draft)
	text, err := os.ReadFile(draft)
	switch {
	// The draft is unreadable or unchanged, so there is nothing to keep.
	case err != nil || string(text) == shown:
		return errors.Join(a.applied(control.Applied{Version: string(base)}, cmp.Or(editorErr, err)), outfile.RemoveAll(dir))
	case editorErr == nil:
		err = a.editText(ctx, at, editFlags{base: base}, strings.NewReader(string(text)))
	}
	if err = cmp.Or(editorErr, err); err != nil {
		a.Warn("the draft is kept; to store it: p2pnode doc edit NAME /PATH --base %s < %s", base, draft)
		return err
	}
	return outfile.RemoveAll(dir)
}

// readText returns a text, or "" if the path has no value, and the version that it has read.
func readText(ctx context.Context, b *env.Backend, at control.DocPath, version versionFlag) (string, versionFlag, error) {
	s, err := b.ReadDoc(ctx, at, control.ReadOptions{Version: string(version), Plain: true})

	// A missing path is an empty text, but the edit still needs a base. Get the latest version from the document's
	// root, and read again at that version, in case the path has appeared meanwhile.
	if e := control.Explain(err); e != nil && e.Reason == "path" {
		if version != "" {
			return "", version, nil
		}
		if s, err = b.ReadDoc(ctx, control.DocPath{Doc: at.Doc}, control.ReadOptions{}); err == nil {
			return readText(ctx, b, at, versionFlag(s.Version))
		}
	}

	var text string
	if err == nil && json.Unmarshal(s.Value, &text) != nil {
		err = &control.Error{Code: control.CodeUsage, Message: "the value at " + at.Path + " is not a text", Hint: "change it with p2pnode doc set"}
	}
	return text, versionFlag(s.Version), err
}

// runEditor runs the user's editor as git does: the setting is a shell command. Ctrl-C belongs to the editor, so no
// context ends it.
func (a *app) runEditor(file string) error {
	editor := cmp.Or(strings.TrimSpace(os.Getenv("VISUAL")), strings.TrimSpace(os.Getenv("EDITOR")))
	cmd := exec.Command("sh", "-c", cmp.Or(editor, "vi")+` "$1"`, "sh", file)
	if runtime.GOOS == "windows" {
		words := []string{editor} // a path with spaces
		if _, err := exec.LookPath(editor); err != nil {
			words = strings.Fields(cmp.Or(editor, "notepad"))
		}
		cmd = exec.Command(words[0], append(words[1:], file)...)
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = a.Stdin, os.Stderr, os.Stderr // stdout carries the result
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("run the editor: nothing was changed: %w", err)
	}
	return nil
}
