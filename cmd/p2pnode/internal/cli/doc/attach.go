package doc

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// docAttachCommands returns the subcommands of doc for attachments.
func docAttachCommands(a *app) []*cobra.Command {
	return []*cobra.Command{docAttachCommand(a), docCatCommand(a), docAttachmentsCommand(a)}
}

func docAttachCommand(a *app) *cobra.Command {
	var name string
	cmd := a.docAt(env.Stores(), "attach NAME /PATH FILE", "Encrypt a file and attach it to a private document", cobra.ExactArgs(3),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			m := a.StartMeter("attach")
			defer m.End()
			in := a.Stdin
			if args[2] != "-" {
				f, size, err := openAttachment(args[2])
				if err != nil {
					return err
				}
				defer f.Close()
				m.Total.Store(size)
				in = f
				if !cmd.Flags().Changed("name") {
					name = strings.ToValidUTF8(filepath.Base(args[2]), "_")
				}
			}
			attached, err := b.Attach(cmd.Context(), pathOf(args), name, io.TeeReader(in, m))
			if m.End(); err != nil {
				return err
			}
			return a.Result(attached, func() error { return a.Println(attached.Commit) })
		})
	cmd.Long = "Encrypt a file under a new key, store it, set /PATH to it, and print the commit; - reads standard\n" +
		"input. Only the document's members and keepers can fetch it. The node keeps it until the document\n" +
		"is forgotten, or compacted after the value was removed."
	cmd.Flags().StringVar(&name, "name", "", "name of the attachment (default: the file's name)")
	return cmd
}

// openAttachment opens a file or pipe, and returns its size, which is 0 for a pipe.
func openAttachment(name string) (*os.File, int64, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, 0, err
	}
	if info.IsDir() {
		return nil, 0, &control.Error{Code: control.CodeUsage, Message: "attach " + name + ": it is a folder",
			Hint: "attach an archive: tar -c FOLDER | p2pnode doc attach NAME /PATH -"}
	}
	f, err := os.Open(name)
	return f, info.Size(), err
}

func docCatCommand(a *app) *cobra.Command {
	var timeout time.Duration
	var values bool
	offset, length := env.SizeFlag(0), env.SizeFlag(-1)
	cmd := a.docAt(env.Reads(), "cat NAME /PATH", "Print an attachment or a byte range of it", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			m := a.StartMeter("cat")
			defer m.End()
			id, unwatch := env.Watch(cmd.Context(), b, m)
			defer unwatch()
			o := control.CatOptions{Offset: int64(offset), Timeout: timeout, ID: id}
			if length >= 0 {
				o.Length = new(int64(length))
			}
			cat := b.CatAttachment
			if values {
				cat = func(ctx context.Context, at control.DocPath, o control.CatOptions) (*control.Data, error) {
					return catValue(ctx, b, at, o)
				}
			}
			d, err := cat(cmd.Context(), pathOf(args), o)
			if err != nil {
				return err
			}
			defer d.Close()
			m.Total.Store(max(0, d.Size))
			return env.CopyTo(io.MultiWriter(a.Stdout, m), d)
		})
	f := cmd.Flags()
	f.BoolVar(&values, "values", false, valuesUsage)
	f.Var(&offset, "offset", "bytes to skip, such as 4096 or 1.5MB")
	f.Var(&length, "length", "bytes to print (default: to the end)")
	env.TimeoutFlag(f, &timeout)
	return cmd
}

func docAttachmentsCommand(a *app) *cobra.Command {
	var (
		fetch   bool
		policy  string
		timeout time.Duration
	)
	cmd := a.docAt(env.Reads("fetch", "policy"), "attachments NAME", "List or fetch attachments: stored or missing, bytes, path, name", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) (err error) {
			if cmd.Flags().Changed("policy") {
				err = b.SetAttachmentPolicy(cmd.Context(), args[0], policy)
			}
			if err == nil && fetch {
				err = b.FetchAttachments(cmd.Context(), args[0], timeout)
			}
			if err != nil {
				return err
			}
			list, err := b.Attachments(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.Result(list, func() error { return a.printAttachments(list) })
		})
	cmd.Long = "List a document's attachments: stored or missing on this node, bytes, path, name. A line without a\n" +
		"path is an earlier value, which the node keeps for undo until the document is compacted."
	f := cmd.Flags()
	f.BoolVar(&fetch, "fetch", false, "fetch all missing attachments before listing")
	f.StringVar(&policy, "policy", "", "from now on fetch attachments: all (in the background) or on-demand (when they are read)")
	env.TimeoutFlag(f, &timeout)
	return cmd
}

func (a *app) printAttachments(list control.Attachments) error {
	for _, x := range list.Attachments {
		fields := []string{"missing", "-", cmp.Or(x.Path, "-")}
		if x.Stored {
			fields[0] = "stored"
		}
		if x.Path != "" {
			fields[1] = strconv.FormatInt(x.Size, 10)
		}
		if x.Name != "" {
			fields = append(fields, x.Name)
		}
		if err := a.Println(fields...); err != nil {
			return err
		}
	}
	if list.Policy == control.PolicyAll {
		a.Note("the daemon fetches all attachments of this document in the background")
	}
	return nil
}
