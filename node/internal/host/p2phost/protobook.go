package p2phost

import (
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
)

const (
	// protocolsMax is how many protocols a peer may have, as in libp2p's peerstore.
	protocolsMax = 128
	// sharedListsMax is how many different lists of protocols are kept for further peers to share.
	sharedListsMax = 8
)

// certifiedPeerstore is a peerstore that also keeps signed peer records, which a host requires.
type certifiedPeerstore interface {
	peerstore.Peerstore
	peerstore.CertifiedAddrBook
}

// protoBook is libp2p's peerstore with a smaller peerstore.ProtoBook. libp2p's takes 2 kB for each peer, although most
// peers run the same few programs. Here peers with equal protocols share one list.
type protoBook struct {
	certifiedPeerstore

	mu     sync.RWMutex              // guards the following
	lists  map[peer.ID][]protocol.ID // sorted, and never modified
	shared [][]protocol.ID           // the newest last
}

// smallPeerstore sets the peerstore, unless an earlier option has.
func smallPeerstore(c *libp2p.Config) error {
	if c.Peerstore != nil {
		return nil
	}
	stock, err := pstoremem.NewPeerstore()
	if err != nil {
		return err
	}
	c.Peerstore = &protoBook{certifiedPeerstore: stock, lists: make(map[peer.ID][]protocol.ID)}
	return nil
}

// set replaces a peer's protocols, and takes ownership of list. mu is held.
func (b *protoBook) set(p peer.ID, list []protocol.ID) error {
	if len(list) > protocolsMax {
		return fmt.Errorf("record %d protocols of %s: the limit is %d", len(list), p, protocolsMax)
	}
	if len(list) == 0 {
		delete(b.lists, p)
		return nil
	}
	slices.Sort(list)
	b.lists[p] = b.share(slices.Compact(list))
	return nil
}

// share returns an earlier list that equals list, or else list itself. mu is held.
func (b *protoBook) share(list []protocol.ID) []protocol.ID {
	for _, earlier := range b.shared {
		if slices.Equal(earlier, list) {
			return earlier
		}
	}
	if len(b.shared) == sharedListsMax {
		b.shared = slices.Delete(b.shared, 0, 1)
	}
	b.shared = append(b.shared, list)
	return list
}

func (b *protoBook) get(p peer.ID) []protocol.ID {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.lists[p]
}

func (b *protoBook) SetProtocols(p peer.ID, ids ...protocol.ID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.set(p, slices.Clone(ids))
}

func (b *protoBook) AddProtocols(p peer.ID, ids ...protocol.ID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.set(p, slices.Concat(b.lists[p], ids))
}

func (b *protoBook) RemoveProtocols(p peer.ID, ids ...protocol.ID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	removed := func(id protocol.ID) bool { return slices.Contains(ids, id) }
	return b.set(p, slices.DeleteFunc(slices.Clone(b.lists[p]), removed))
}

func (b *protoBook) GetProtocols(p peer.ID) ([]protocol.ID, error) {
	return slices.Clone(b.get(p)), nil
}

func (b *protoBook) SupportsProtocols(p peer.ID, ids ...protocol.ID) ([]protocol.ID, error) {
	list := b.get(p)
	missing := func(id protocol.ID) bool { return !slices.Contains(list, id) }
	return slices.DeleteFunc(slices.Clone(ids), missing), nil
}

func (b *protoBook) FirstSupportedProtocol(p peer.ID, ids ...protocol.ID) (protocol.ID, error) {
	list := b.get(p)
	for _, id := range ids {
		if slices.Contains(list, id) {
			return id, nil
		}
	}
	return "", nil
}

func (b *protoBook) RemovePeer(p peer.ID) {
	b.certifiedPeerstore.RemovePeer(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.lists, p)
}
