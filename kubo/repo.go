package kubo

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
)

// Errors of [OpenRepo] and [Repo.CheckStores].
var (
	ErrNoRepo  = fsrepo.ErrNoRepo
	ErrRunning = fsrepo.ErrRunning
	ErrVersion = fsrepo.ErrVersion
	ErrStore   = fsrepo.ErrStore
)

// Repo is the repo of a stopped Kubo. It is never modified.
type Repo struct{ files *fsrepo.Repo }

// OpenRepo opens the repo in dir, with any kind of datastore. Kubo cannot start until Close.
func OpenRepo(dir string) (*Repo, error) {
	files, err := fsrepo.Open(dir)
	if err != nil {
		return nil, err
	}
	return &Repo{files}, nil
}

// Close lets Kubo start again.
func (r *Repo) Close() error { return r.files.Close() }

// CheckStores returns [ErrStore] unless the repo has Kubo's default datastores. From others only [NoBlocks] is imported.
func (r *Repo) CheckStores() error { return r.files.CheckStores() }

// HasState reports whether pins, the MFS root and IPNS records can be read.
func (r *Repo) HasState() bool { return r.files.HasState() }

// SwarmKey returns the content of swarm.key, or nil unless the repo is in a private network.
func (r *Repo) SwarmKey() ([]byte, error) { return r.files.SwarmKey() }

// PeerID returns Kubo's peer ID as its configuration states it.
func (r *Repo) PeerID() string { return r.files.Config.Identity.PeerID }

// PrivateKey returns Kubo's identity in libp2p's protobuf encoding, and its peer ID.
func (r *Repo) PrivateKey() ([]byte, peer.ID, error) { return r.files.Config.PrivateKey() }

// Translate returns the settings that let a node take Kubo's place. With identity the node gets Kubo's peer ID, so it
// also takes the ports at which peers expect that ID. An unreadable swarm.key counts as a private network's.
func (r *Repo) Translate(identity bool) Translation {
	key, err := r.SwarmKey()
	return translate(r.files.Config, key != nil || err != nil, identity)
}
