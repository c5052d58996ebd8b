//go:build !windows

package cli

// membersExampleSetup is exampleSetup for examples_members.txt.
func membersExampleSetup(command string) []string {
	const noDaemon = `P2PNODE_REPO=p2pnode init --repo ../repo`
	team := []string{noDaemon, `p2pnode doc create --private team`, `COMMIT=p2pnode doc set team /title Trip`, `CARD=p2pnode --repo "$REMOTE" card`}
	switch command {
	case "doc invite", "doc reapply":
		return team
	case "doc role", "doc revoke":
		return append(team, `p2pnode doc invite team CARD`, `COMMIT=p2pnode doc set team /title Lisbon`, `PERSON=echo AUTHOR_KEY`, `DEVICE=echo AUTHOR_KEY`)
	case "doc recovery-key":
		return []string{`p2pnode doc recovery-key > recovery.txt`}
	case "doc recover":
		return []string{noDaemon, `p2pnode --repo ../lost doc create --private team 2> recovery.txt`,
			`p2pnode --repo ../lost doc export team team.car`, `p2pnode doc import team.car team`}
	}
	return nil
}
