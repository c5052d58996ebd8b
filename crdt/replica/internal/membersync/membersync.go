// Package membersync confines the sync of a private document to its members (admit.go), and syncs it when a caller asks
// (sync.go) or waits for a delivery (deliver.go). Package meshsync does so in the background.
//
// Invariant: no commit is named to a peer before its membership is checked.
package membersync

import (
	"context"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Team narrows the members of a document to those of its workspace. Outside of a workspace it does nothing.
type Team interface {
	// Shuns reports whether a device is no member of the workspace.
	Shuns(device commit.Author) bool
	// HasRemoved reports whether a member has proven this device's removal from the workspace.
	HasRemoved() bool
	// TendFor gives the document the members of the workspace now, if one of them is asking for it.
	TendFor(ctx context.Context, client commit.Author)
}

// Doc is a private document among its members. It is safe for concurrent use.
type Doc struct {
	stored    *stored.Doc
	set       *stored.Set
	station   *station.Station
	carrier   *carrier.Doc
	mesh      *meshsync.Doc
	team      Team
	onRemoval func(proof []block.Block)
}

// New connects a document to a mesh, in which its sync begins with [meshsync.Doc.Add]. onRemoval gets the amendments with
// which a member has proven this device's removal.
func New(c *carrier.Doc, m *meshsync.Mesh, team Team, onRemoval func(proof []block.Block)) *Doc {
	doc := c.Stored()
	d := &Doc{
		stored: doc, set: doc.Set(), station: c.Station(), carrier: c, mesh: m.NewDoc(c),
		team: team, onRemoval: onRemoval,
	}
	c.Bind(d, d.mesh)
	return d
}

// Stored returns the document.
func (d *Doc) Stored() *stored.Doc { return d.stored }

// Carrier returns the carrier of its commits.
func (d *Doc) Carrier() *carrier.Doc { return d.carrier }

// Mesh returns its part in the mesh.
func (d *Doc) Mesh() *meshsync.Doc { return d.mesh }

// Station returns the device's place in the network.
func (d *Doc) Station() *station.Station { return d.station }
