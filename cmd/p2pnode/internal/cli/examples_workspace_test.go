//go:build !windows

package cli

import "strings"

// workspaceExampleSetup is exampleSetup for the commands of workspaces.
func workspaceExampleSetup(command string) []string {
	const (
		noDaemon = `P2PNODE_REPO=p2pnode init --repo ../repo`
		served   = `p2pnode workspace ls acme || p2pnode workspace create acme`
	)
	acme := []string{noDaemon, `p2pnode workspace create acme 2> recovery.txt`, `CARD=p2pnode --repo "$REMOTE" card`}
	if command == "doc set" { // one of its examples names a document of a workspace
		return []string{served, `p2pnode doc get acme/plan || p2pnode workspace add acme plan`}
	}
	if command == "doc copy" {
		return append(acme, `p2pnode doc create --public notes`, `p2pnode workspace add acme plan`)
	}
	sub, ok := strings.CutPrefix(command, "workspace")
	if !ok {
		return nil
	}
	switch strings.TrimSpace(sub) {
	case "", "create":
		return []string{noDaemon}
	case "share", "keeper", "keeper add", "keeper ls":
		return []string{served}
	case "keeper rm", "keeper wait":
		return []string{served, `p2pnode workspace keeper add acme MULTIADDR`}
	case "join":
		return []string{noDaemon, `p2pnode --repo "$REMOTE" workspace create joined`, `TICKET=p2pnode --repo "$REMOTE" workspace share joined`}
	case "rename", "delete", "creator", "merge":
		return append(acme, `p2pnode workspace add acme plan`)
	case "trash", "restore", "purge":
		return append(acme, `p2pnode workspace add acme plan`, `p2pnode workspace delete acme plan`)
	case "unlist":
		return append(acme, `p2pnode doc forget "$(p2pnode workspace add acme draft)"`)
	case "role", "revoke":
		return append(acme, `p2pnode workspace invite acme CARD`, `PERSON=echo AUTHOR_KEY`)
	case "import":
		return append(acme, `p2pnode workspace create old`, `p2pnode workspace add old plan`, `p2pnode workspace export old acme-files`)
	case "leave":
		return []string{`p2pnode workspace forget acme --force || true`, `p2pnode --repo "$REMOTE" workspace create left`,
			`p2pnode workspace join "$(p2pnode --repo "$REMOTE" workspace share left --role write)" --name acme`}
	case "take-over":
		return []string{noDaemon, `p2pnode --repo ../founder workspace create acme 2> recovery.txt`,
			`p2pnode --repo ../founder workspace invite acme "$(p2pnode card)"`, `PERSON=p2pnode --repo ../founder card`,
			`p2pnode --repo ../founder doc export acme acme.car`, `p2pnode doc import acme.car acme`}
	case "recover":
		return []string{noDaemon, `p2pnode --repo ../lost workspace create acme 2> recovery.txt`,
			`p2pnode --repo ../lost doc export acme acme.car`, `p2pnode doc import acme.car acme`}
	}
	return acme
}
