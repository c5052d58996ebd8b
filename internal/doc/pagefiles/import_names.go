package pagefiles

import (
	"fmt"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

// freeNames renames the pages whose name a present document or an earlier page has. No other page loses its name to them.
func freeNames(pages []Page, present []replica.WorkspaceDoc) error {
	taken := make(map[string]bool)
	for _, d := range present {
		taken[filename.Key(d.Name)] = true
	}

	var clashing []*Page
	named := 0
	for i, p := range pages {
		if p.Name == "" {
			continue
		}
		named++
		if taken[filename.Key(p.Name)] {
			clashing = append(clashing, &pages[i])
		}
		taken[filename.Key(p.Name)] = true
	}
	if named > 0 && len(clashing) == named {
		return fmt.Errorf("the workspace has the names of all these pages, such as %q, so they may have been imported before; to import them all the same, change a name in %s: %w",
			clashing[0].Name, manifestPath, replica.ErrName)
	}

	last := make(map[string]int) // number of each name
	for _, p := range clashing {
		base, n := p.Name, max(last[p.Name], 1)
		for taken[filename.Key(p.Name)] {
			n++
			p.Name = numbered(base, n)
		}
		taken[filename.Key(p.Name)], last[base] = true, n
	}
	return nil
}

// numbered appends a number to a name, which it shortens as far as need be.
func numbered(name string, n int) string {
	suffix := fmt.Sprintf(" (%d)", n)
	return strings.ToValidUTF8(name[:min(len(name), replica.NameSizeMax-len(suffix))], "") + suffix
}
