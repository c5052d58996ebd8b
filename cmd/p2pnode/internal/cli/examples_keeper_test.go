//go:build !windows

package cli

// keeperExampleSetup is exampleSetup for examples_keeper.txt. The remote daemon keeps documents for the local one.
func keeperExampleSetup(command string) []string {
	const (
		create = `DOC=p2pnode doc create --private "kept$$" 2> /dev/null | sed -n 1p`
		add    = `p2pnode doc keeper add "$DOC" MULTIADDR`
		team   = `p2pnode doc keeper ls team || p2pnode doc create --private team`
	)
	switch command {
	case "doc keeper add", "doc keeper ls":
		return []string{team}
	case "doc keeper rm", "doc keeper wait":
		return []string{team, `p2pnode doc keeper add team MULTIADDR`}
	case "keeper drop":
		return []string{create, add, `P2PNODE_REPO=echo "$REMOTE"`}
	}
	return nil
}
