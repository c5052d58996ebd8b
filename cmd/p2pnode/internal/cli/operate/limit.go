package operate

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/bitrate"
	"github.com/p2pnode/p2pnode/node"
)

// limited is how limits are printed in JSON.
type limited struct {
	node.Limits
	Saved bool `json:"saved,omitempty"` // config.toml has them too
}

func limitCommand(a *app) *cobra.Command {
	var up, down string
	var save bool
	cmd := &cobra.Command{
		Use:   "limit",
		Short: "Show or change the daemon's bandwidth limits",
		Long: "Show the daemon's upload and download limits for blocks, or change them immediately. Peers on\n" +
			"the same machine or local network are exempt, unless limit_lan is set. On a relay, forwarded\n" +
			"bytes count against both limits.\n\n" +
			"A rate is a number and a unit, per second: kbit, mbit, gbit (or Mbps), kB, MB, GB, KiB, MiB or\n" +
			"GiB. 0 is unlimited, and the minimum is " + bitrate.FromBytes(node.LimitMin).String() + ".\n\n" +
			"A change lasts until the daemon stops. --save also writes limit_up and limit_down to\n" +
			"config.toml, for later starts.",
		Args:        cobra.NoArgs,
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			set := make(map[string]string) // keys of the configuration
			for name, text := range map[string]string{"up": up, "down": down} {
				if !cmd.Flags().Changed(name) {
					continue
				}
				if _, err := config.ParseLimit(text); err != nil {
					return env.Usage("invalid --%s: %v", name, err)
				}
				set["limit_"+name] = text
			}
			if save && len(set) == 0 {
				return env.Usage("--save needs --up or --down")
			}
			return a.limit(cmd, set, save)
		},
	}
	f := cmd.Flags()
	f.StringVar(&up, "up", "", "upload limit, such as 2mbit; 0 is unlimited")
	f.StringVar(&down, "down", "", "download limit, such as 20mbit; 0 is unlimited")
	f.BoolVar(&save, "save", false, "also write the limits to config.toml")
	return cmd
}

// limit applies the validated rates in set to the daemon, saves them if asked to, and prints the resulting limits.
func (a *app) limit(cmd *cobra.Command, set map[string]string, save bool) error {
	c, err := a.Daemon(cmd.Context())
	if e := control.Explain(err); e != nil && e.Code == control.CodeUnreachable && len(set) > 0 {
		e.Hint += "; or set limit_up or limit_down for its next start: p2pnode config set KEY RATE"
		return e
	}
	if err != nil {
		return err
	}
	defer c.Close()

	// SetLimits replaces both limits, so start from the current ones.
	l, err := c.Limits(cmd.Context())
	if err != nil {
		return err
	}
	if len(set) > 0 {
		if text, ok := set["limit_up"]; ok {
			l.UpBytesPerSec, _ = config.ParseLimit(text)
		}
		if text, ok := set["limit_down"]; ok {
			l.DownBytesPerSec, _ = config.ParseLimit(text)
		}
		if l, err = c.SetLimits(cmd.Context(), l); err != nil {
			return err
		}
	}

	switch {
	case save:
		if err := a.saveSettings(set); err != nil {
			return fmt.Errorf("save limits (they apply until the daemon stops): %w", err)
		}
	case len(set) > 0:
		a.Note("the change lasts until the daemon stops; use --save to keep it")
	}
	return a.Result(limited{l, save}, func() error {
		return a.PrintLines([]string{"up    " + limitText(l.UpBytesPerSec), "down  " + limitText(l.DownBytesPerSec)})
	})
}

// saveSettings writes texts to the configuration of the repo.
func (a *app) saveSettings(set map[string]string) error {
	dir, err := a.ExistingRepo()
	if err != nil {
		return err
	}
	for key, text := range set {
		if err := config.Save(dir, key, text); err != nil {
			return err
		}
	}
	return nil
}

// limitText is a limit in bytes/s, as config.ParseLimit reads it and as rates are printed elsewhere.
func limitText(limit int64) string {
	if limit == 0 {
		return "unlimited"
	}
	return fmt.Sprintf("%s (%s/s)", bitrate.FromBytes(limit), env.Size(limit))
}

// limitsText is both limits in one line, empty if there are none.
func limitsText(l node.Limits) string {
	if l == (node.Limits{}) {
		return ""
	}
	return "up " + limitText(l.UpBytesPerSec) + ", down " + limitText(l.DownBytesPerSec)
}
