package doctree

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// format returns a version: the IDs of its heads, separated by dots. While commits are locked, "~" and their number
// follow, because a locked removal changes the content without changing the readable heads.
func format(heads []commit.ID, locked int) string {
	ids := make([]string, len(heads))
	for i, id := range heads {
		ids[i] = id.String()
	}
	if locked > 0 {
		return strings.Join(ids, ".") + "~" + strconv.Itoa(locked)
	}
	return strings.Join(ids, ".")
}

func parse(version string) (heads []commit.ID, locked bool, err error) {
	ids, _, locked := strings.Cut(version, "~")
	for text := range strings.SplitSeq(ids, ".") {
		id, err := replica.ParseID(text)
		if err != nil {
			return nil, false, fmt.Errorf("%w: %.80q is not a version", ErrVersion, version)
		}
		heads = append(heads, id)
	}
	slices.SortFunc(heads, commit.ID.Compare)
	return slices.Compact(heads), locked, nil
}

// Heads returns the commits of a version, or none for "".
func Heads(version string) ([]commit.ID, error) {
	if version == "" {
		return nil, nil
	}
	heads, _, err := parse(version)
	return heads, err
}

// VersionOf returns the version with some heads and a number of locked commits, as a [replica.Step] has them.
func VersionOf(heads []commit.ID, locked int) string { return format(heads, locked) }
