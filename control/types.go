package control

import (
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Identity is a node's peer ID and addresses.
type Identity struct {
	ID    string   `json:"id"`
	Addrs []string `json:"addrs"` // multiaddrs with /p2p/ID; empty offline
}

// Status describes a running daemon.
type Status struct {
	ID      string   `json:"id"`
	PID     int      `json:"pid"`
	Version string   `json:"version"`
	Repo    string   `json:"repo"`
	Network string   `json:"network"`
	Gateway string   `json:"gateway,omitempty"` // URL; empty when it is off
	Addrs   []string `json:"addrs"`
	Peers   int      `json:"peers"`
	UpNS    int64    `json:"up_ns"` // since the start, in nanoseconds

	Paths  node.Paths `json:"paths"`  // how the peers are reached
	Relays []string   `json:"relays"` // that hold a reservation for this node

	Reservations []node.Reservation `json:"reservations"` // held at those relays, and refused by others

	Limits node.Limits  `json:"limits"`
	Relay  *RelayStatus `json:"relay,omitempty"` // nil if this node is no relay

	// Features names what the daemon supports beyond the first release. Early daemons send no list.
	Features []string `json:"features"`
}

// Item is an added file or directory, or a directory entry.
type Item struct {
	Cid     string    `json:"cid"`
	Name    string    `json:"name"`             // slash-separated, "" for the root
	Size    uint64    `json:"size"`             // bytes of the file
	Tsize   uint64    `json:"tsize,omitempty"`  // bytes of all blocks below
	Type    string    `json:"kind"`             // file, directory, symlink, unknown
	Mode    uint32    `json:"mode,omitempty"`   // permission bits, if recorded
	ModTime time.Time `json:"mtime,omitzero"`   // if recorded
	Ticket  string    `json:"ticket,omitempty"` // of the root of an add that shares, on an online node
	Route   Route     `json:"route,omitzero"`   // where that ticket works
}

func itemOf(name string, l unixfs.Link) Item {
	if l.ModTime.Year() > 9999 { // east of Greenwich; JSON has no place for it
		l.ModTime = l.ModTime.UTC()
	}
	return Item{Cid: l.Cid.String(), Name: name, Size: l.Size, Tsize: l.Tsize,
		Type: l.Type.String(), Mode: uint32(l.Mode.Perm()), ModTime: l.ModTime}
}

// Pin is a pinned root.
type Pin struct {
	Cid     string    `json:"cid"`
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created,omitzero"`
	Private bool      `json:"private,omitempty"`  // see node.Pin
	InPlace bool      `json:"in_place,omitempty"` // see Client.InPlace
	Direct  bool      `json:"direct,omitempty"`   // see node.Pin
}

// Progress is the state of a running call. A zero field means unknown or none yet.
type Progress struct {
	Bytes  int64  `json:"bytes"`
	Total  int64  `json:"total,omitempty"` // bytes
	Blocks int64  `json:"blocks,omitempty"`
	Peers  int    `json:"peers"`
	Phase  string `json:"phase,omitempty"` // the current step, such as "searching" or "waiting"
	// Pieces and PiecesHere count all leaf blocks of the DAG and the stored ones, once known.
	Pieces     int `json:"pieces,omitempty"`
	PiecesHere int `json:"pieces_here,omitempty"`
	// PiecesAsked counts the pieces requested from peers and not yet received.
	PiecesAsked int      `json:"pieces_asked,omitempty"`
	Sources     []Source `json:"sources,omitempty"` // most bytes first
}

// Source is a peer that a download receives or requests blocks from.
type Source struct {
	Peer        string  `json:"peer"`
	Bytes       int64   `json:"bytes"` // received from it
	PiecesAsked int     `json:"pieces_asked,omitempty"`
	Rate        float64 `json:"rate,omitempty"` // bytes/s at which it sends
}

// Transfer is a running download.
type Transfer struct {
	Cid string `json:"cid"`
	Progress
}

// Transfers lists the running downloads.
type Transfers struct {
	Transfers []Transfer `json:"transfers"`
}

// Page holds the URL of the daemon's web UI, which contains a secret.
type Page struct {
	URL string `json:"url"`
}

// Peers lists the connected peers.
type Peers struct {
	Peers []node.PeerInfo `json:"peers"`
}

// Scores lists peer scores.
type Scores struct {
	Peers []node.PeerScore `json:"peers"`
}

// Provider is a peer with a provider record for a CID.
type Provider struct {
	ID    string   `json:"id"`
	Addrs []string `json:"addrs"`
}

// Offer is content that a peer offers.
type Offer struct {
	CID  string `json:"cid"`
	Size int64  `json:"size"` // bytes of all blocks, as claimed by the peer
	Peer string `json:"peer"`
}

// Roots are the roots of an imported archive.
type Roots struct {
	Roots []string `json:"roots"`
	// Pinned is the number of roots that the import pinned. Blocks below no pin are garbage.
	Pinned int `json:"-"`
}

// imported is what the import of an archive answers.
type imported struct {
	Roots  []string `json:"roots"`
	Pinned int      `json:"pinned"`
}

func rootsOf(cids []cid.Cid) Roots {
	r := Roots{Roots: []string{}}
	for _, c := range cids {
		r.Roots = append(r.Roots, c.String())
	}
	return r
}
