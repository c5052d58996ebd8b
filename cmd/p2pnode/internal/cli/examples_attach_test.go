//go:build !windows

package cli

// attachExampleSetup is exampleSetup for examples_attach.txt.
func attachExampleSetup(command string) []string {
	switch command {
	case "doc attach", "doc cat", "doc attachments":
		return []string{`P2PNODE_REPO=p2pnode init --repo ../repo`, `p2pnode doc create --private trip`, `p2pnode doc attach trip /report report.pdf`}
	}
	return nil
}
