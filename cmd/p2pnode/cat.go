package main

import (
	"context"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/quantity"
)

// copySize is what is moved at once, in bytes.
const copySize = 1 << 20

const refHelp = "REF is a ticket, a CID or /ipns/NAME, with an optional\n/path; - reads a ticket from standard input."

func catCommand(a *app) *cobra.Command {
	var timeout time.Duration
	offset, length := sizeFlag(0), sizeFlag(-1)
	cmd := &cobra.Command{
		Use:   "cat REF",
		Short: "Print a file or a byte range, by CID or ticket",
		Long:  "Print a file or a byte range of it. " + refHelp,
		Args:  ticketArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withRef(cmd.Context(), joinTicket(args)[0], func(b *backend, ref string) error {
				return a.cat(cmd.Context(), b, control.Ref{Ref: ref, Timeout: timeout}, int64(offset), int64(length))
			})
		},
	}
	f := cmd.Flags()
	f.Var(&offset, "offset", "bytes to skip, such as 4096 or 1.5MB")
	f.Var(&length, "length", "bytes to print (default: to the end)")
	timeoutFlag(f, &timeout)
	return cmd
}

// sizeFlag is a flag for a number of bytes, with or without a unit.
type sizeFlag int64

func (s *sizeFlag) Type() string   { return "size" }
func (s *sizeFlag) String() string { return strconv.FormatInt(max(0, int64(*s)), 10) }

func (s *sizeFlag) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64) // Go's literals, such as 0x1000; but 010 is ten
	if err != nil || n < 0 || strings.Trim(text, "0123456789") == "" {
		n, err = quantity.Size(text)
	}
	*s = sizeFlag(n)
	return err
}

func (a *app) cat(ctx context.Context, b *backend, ref control.Ref, offset, length int64) error {
	m := a.meter("cat")
	defer m.End()
	id, unwatch := watch(ctx, b, m)
	defer unwatch()
	d, err := b.Cat(ctx, ref, offset, length, id)
	if err != nil {
		return err
	}
	defer d.Close()
	m.total.Store(max(0, d.Size))
	return copyTo(io.MultiWriter(a.stdout, m), d)
}

// copyTo copies with a buffer that makes few system calls.
func copyTo(w io.Writer, r io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, make([]byte, copySize))
	return err
}
