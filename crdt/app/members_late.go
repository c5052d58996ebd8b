package app

import (
	"context"
	"fmt"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// LateWork is the edits of a removed or demoted device that its remover had not seen. They stay, since a writer or keeper
// had accepted them.
type LateWork struct {
	Doc    WorkspaceDoc
	Device string
	Edits  int
	By     []string // the devices that had accepted them
	// Cut discards these edits, as the Cut of another removal of Device. It is "" if the removal of its inviter has ended
	// its role, whose cut then decides.
	Cut string
}

// LateWork returns the late work since the last compaction. It can arrive with any change.
func (d *Doc[T]) LateWork(ctx context.Context) ([]LateWork, error) {
	return lateWorkOf(d.doc.LateWork(ctx))
}

// LateWork is [Doc.LateWork] for all documents.
func (w *Workspace) LateWork(ctx context.Context) ([]LateWork, error) {
	return lateWorkOf(w.space.LateWork(ctx))
}

func lateWorkOf(list []replica.LateWork, err error) (late []LateWork, _ error) {
	for _, w := range list {
		x := LateWork{Doc: workspaceDocOf(w.Doc), Device: w.Device.String(), Edits: len(w.Edits)}
		for _, device := range w.By {
			x.By = append(x.By, device.String())
		}
		var cut []string
		for _, id := range w.Cut {
			cut = append(cut, id.String())
		}
		x.Cut = strings.Join(cut, ".")
		late = append(late, x)
	}
	return late, err
}

// parseCut returns the commits of a version, or none for "".
func parseCut(version string) (cut []commit.ID, _ error) {
	if version == "" {
		return nil, nil
	}
	heads, _, _ := strings.Cut(version, "~") // the count of locked commits
	for text := range strings.SplitSeq(heads, ".") {
		id, err := replica.ParseID(text)
		if err != nil {
			return nil, fmt.Errorf("read cut %.80q, which must be a version: %w", version, err)
		}
		cut = append(cut, id)
	}
	return cut, nil
}
