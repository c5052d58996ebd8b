package operate

import (
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/node"
)

func configCommand(a *app) *cobra.Command {
	return env.Group("config", "Show and change settings",
		configGetCommand(a), configSetCommand(a), configListCommand(a), configCheckCommand(a), configExplainCommand(a))
}

// setJSON is how a setting is printed in JSON.
type setJSON struct {
	Key     string `json:"key"`
	Value   any    `json:"value"`
	Origin  string `json:"origin"`
	Default any    `json:"default"`
	Env     string `json:"env"`
	Doc     string `json:"doc"`
}

func settingJSON(c *config.Config, s config.Setting) setJSON {
	return setJSON{Key: s.Key, Value: s.Value(), Origin: c.Origin(s.Key), Default: s.Default, Env: s.Env(), Doc: s.Doc}
}

// setting returns one setting of an existing repo.
func (a *app) setting(key string) (setJSON, error) {
	if _, err := config.Default().Find(key); err != nil { // reported even without a repo
		return setJSON{}, err
	}
	c, err := a.Config()
	if err != nil {
		return setJSON{}, err
	}
	s, err := c.Find(key)
	if err != nil {
		return setJSON{}, err
	}
	return settingJSON(c, s), nil
}

func configGetCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "get KEY",
		Short:       "Print the effective value of a setting",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: func(_ *cobra.Command, args []string) error {
			v, err := a.setting(args[0])
			if err != nil {
				return err
			}
			return a.Result(v, func() error { return a.Println(config.Format(v.Value)) })
		},
	}
}

func configListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "list",
		Short:       "List all settings with their values and sources",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: func(*cobra.Command, []string) error {
			c, err := a.Config()
			if err != nil {
				return err
			}
			for _, s := range c.Settings() {
				v := settingJSON(c, s)
				line := v.Key + " = " + config.Format(v.Value)
				if !a.Quiet {
					line += "  # " + v.Origin
				}
				if err := a.Item(v, line); err != nil {
					return err
				}
			}
			return a.End()
		},
	}
}

func configCheckCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "check",
		Short:       "Validate the configuration",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: func(*cobra.Command, []string) error {
			c, err := a.Config()
			if err != nil {
				return err
			}
			if _, err := c.NodeOptions("", nil); err != nil {
				return err
			}
			return a.End()
		},
	}
}

func configExplainCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "explain KEY",
		Short:       "Describe a setting, its value and its source",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: func(_ *cobra.Command, args []string) error {
			v, err := a.setting(args[0])
			if err != nil {
				return err
			}
			return a.Result(v, func() error {
				return a.PrintLines([]string{
					v.Key + ": " + v.Doc,
					"value    " + config.Format(v.Value),
					"origin   " + v.Origin,
					"default  " + config.Format(v.Default),
					"env      $" + v.Env,
				})
			})
		},
	}
}

func configSetCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "set KEY VALUE",
		Short: "Change a setting in config.toml",
		Long: "Change a setting in the repo's config.toml, preserving comments and order. Separate list items\n" +
			"with commas. The change takes effect when the daemon next starts. A missing repo is created.",
		Args:        cobra.ExactArgs(2),
		Annotations: env.Writes(),
		RunE: func(_ *cobra.Command, args []string) error {
			if _, err := config.Parse(args[0], args[1]); err != nil { // before a repo is made
				return err
			}
			dir, err := a.Made()
			if err == nil {
				err = node.CheckRepo(dir)
			}
			if err != nil {
				return err
			}
			if err := config.Save(dir, args[0], args[1]); err != nil {
				return err
			}
			return a.End()
		},
	}
}
