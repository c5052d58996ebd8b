package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A switchValue hides that a value is boolean from pflag's help, which would put "[=true|false]" behind the flag's name.
// The flag still takes no argument, since it keeps its NoOptDefVal.
type switchValue struct{ pflag.Value }

// showSwitchesPlainly makes the help of all commands list a boolean flag by its name alone.
func showSwitchesPlainly(root *cobra.Command) {
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		for _, flags := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
			flags.VisitAll(func(f *pflag.Flag) {
				if f.Value.Type() == "bool" {
					f.Value = switchValue{f.Value}
				}
			})
		}
		return usage(cmd)
	})
}
