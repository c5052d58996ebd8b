package files

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A user waits for a completion, and reads it.
const (
	completionTimeMax = 2 * time.Second
	completionsMax    = 1000
)

// completeRefs offers the pins, and the paths below a CID, for the first count arguments. otherwise tells the shell what
// to do without an offer.
func (a *app) completeRefs(count int, otherwise cobra.ShellCompDirective) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) (offers []cobra.Completion, _ cobra.ShellCompDirective) {
		if len(args) >= count || a.IsBackup() {
			return nil, otherwise
		}

		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeMax)
		defer cancel()
		_ = a.With(ctx, func(b *env.Backend) error { // a failure offers nothing
			offers = refsLike(ctx, b.Client, typed)
			return nil
		})
		if len(offers) == 0 {
			return nil, otherwise
		}
		return offers, cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp // a path may follow
	}
}

// refsLike returns the references that begin with typed. It offers no name that could disturb a shell or its terminal.
func refsLike(ctx context.Context, c *control.Client, typed string) (offers []cobra.Completion) {
	offer := func(ref, note string) (hasRoom bool) {
		if strings.HasPrefix(ref, typed) && env.Display(ref) == ref && !strings.ContainsAny(ref, "\t$`") {
			offers = append(offers, cobra.CompletionWithDesc(ref, env.Display(note)))
		}
		return len(offers) < completionsMax
	}

	dir, _, hasPath := strings.CutLast(typed, "/")
	if !hasPath {
		for p, err := range c.Pins(ctx) {
			if err != nil || !offer(p.Cid, p.Name) {
				break
			}
		}
		return offers
	}

	for it, err := range c.List(ctx, control.Ref{Ref: dir}) {
		if it.Type == unixfs.TypeDir.String() {
			it.Name += "/"
		}
		if err != nil || !offer(dir+"/"+it.Name, "") {
			break
		}
	}
	return offers
}
