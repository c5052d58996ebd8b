package files

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

func foldersRollbackCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "rollback DIR",
		Short: "Turn a folder of follow --atomic back to its previous version",
		Long: "Turn the link DIR of \"follow --atomic\" to the previous version; a second call undoes that. The\n" +
			"follower may be running, and need not be remembered. It leaves the link there until the publisher\n" +
			"has another version. To take a version back from all followers, use \"p2pnode shares revert\".",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Writes(),
		RunE:        func(_ *cobra.Command, args []string) error { return a.rollBack(args[0]) },
	}
}

func (a *app) rollBack(dir string) error {
	from, to, err := mirror.Rollback(dir)
	switch {
	case errors.Is(err, mirror.ErrNotAtomic):
		return &control.Error{Code: control.CodeUsage, Message: err.Error(), Hint: "an ordinary follow keeps replaced files in its trash; see p2pnode follow --help"}
	case errors.Is(err, mirror.ErrNoPrevious):
		return &control.Error{Code: control.CodeNotFound, Message: err.Error(), Hint: "the publisher may still have it: p2pnode shares revert SHARE"}
	case err != nil:
		return err
	}

	a.Note("%s shows %s in place of %s; to undo that, repeat the command", dir, to, from)
	return a.Result(struct {
		Cid      string `json:"cid"`
		Replaced string `json:"replaced"`
	}{to, from}, func() error { return a.Println(to) })
}
