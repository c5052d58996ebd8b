//go:build !windows

package cli

// deviceExampleSetup is exampleSetup for examples_device.txt.
func deviceExampleSetup(command string) []string {
	link := []string{`P2PNODE_REPO=p2pnode init --repo ../repo`, `TICKET=p2pnode --repo "$REMOTE" device link`}
	switch command {
	case "device join":
		return link
	case "device unlink":
		return append(link, `p2pnode device join TICKET`, `DEVICE=p2pnode device ls | grep 'this device' | cut -d ' ' -f 1`)
	}
	return nil
}
