//go:build !windows

package cli

// namesExampleSetup is exampleSetup for examples_names.txt.
func namesExampleSetup(command string) []string {
	const site = `p2pnode key ls | grep ' site$' || p2pnode key gen site`
	switch command {
	case "key rename", "key rm":
		return []string{`p2pnode key gen draft`}
	case "key export", "name publish":
		return []string{site}
	case "key import":
		return []string{site, `p2pnode key export site site.key`}
	case "name resolve":
		return []string{`NAME=p2pnode --repo "$REMOTE" name publish CID`}
	}
	return nil
}
