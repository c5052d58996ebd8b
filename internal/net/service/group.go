package service

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// newcomerTime is how long a listener waits to hear that a stranger has become a member. That news often travels on the
// very connection that the stranger has made for its dial.
const newcomerTime = 3 * time.Second

// A Group confines names to its members. The same name means another service in each group, and outside of all.
type Group interface {
	// ID is the same for all members, and has no zero byte.
	ID() string
	// Admit returns the address of a member, or why the peer is none.
	Admit(context.Context, peer.ID) (address string, err error)
	// Changed returns a channel that is closed when Admit may have another answer.
	Changed() <-chan struct{}
	// Connect looks for a member, and dials it.
	Connect(context.Context, peer.ID) error
}

// addrNetwork is the network of all addresses.
const addrNetwork = "p2pnode"

// Addr is the address of a peer outside of groups.
type Addr struct{ ID peer.ID }

// Network implements net.Addr.
func (a Addr) Network() string { return addrNetwork }

// String returns the peer ID.
func (a Addr) String() string { return a.ID.String() }

// memberAddr is an address that a group has given.
type memberAddr string

func (a memberAddr) Network() string { return addrNetwork }
func (a memberAddr) String() string  { return string(a) }

// A permit is the right of this node and a peer to have a connection. Outside of groups it never ends.
type permit struct {
	group         Group // or nil
	self, peer    peer.ID
	local, remote net.Addr

	until atomic.Pointer[<-chan struct{}] // both are members until it is closed
}

// newPermit returns the permit for a peer, or why one of the two is no member.
func (m *Mux) newPermit(ctx context.Context, g Group, other peer.ID) (*permit, error) {
	self := m.o.Host.ID()
	p := &permit{group: g, self: self, peer: other, local: Addr{self}, remote: Addr{other}}
	if g == nil {
		p.until.Store(new(<-chan struct{}))
		return p, nil
	}

	var err error
	p.local, p.remote, err = p.renew(ctx)
	return p, err
}

// awaitPermit is newPermit for a peer that has dialled a listener, and may be a newcomer.
func (m *Mux) awaitPermit(l *listener, other peer.ID) (*permit, error) {
	ctx := context.Background()
	if l.group == nil {
		return m.newPermit(ctx, nil, other)
	}
	for late := time.After(newcomerTime); ; {
		changed := l.group.Changed()
		p, err := m.newPermit(ctx, l.group, other)
		if err == nil {
			return p, nil
		}
		select {
		case <-changed:
		case <-late:
			return nil, err
		case <-l.ended:
			return nil, err
		}
	}
}

// renew asks the group about both sides.
func (p *permit) renew(ctx context.Context) (local, remote memberAddr, _ error) {
	changed := p.group.Changed()
	own, err := p.group.Admit(ctx, p.self)
	if err != nil {
		return "", "", err
	}
	other, err := p.group.Admit(ctx, p.peer)
	if err != nil {
		return "", "", err
	}
	p.until.Store(&changed)
	return memberAddr(own), memberAddr(other), nil
}

// changed returns a channel that is closed when the permit needs a check.
func (p *permit) changed() <-chan struct{} { return *p.until.Load() }

// check returns why the permit has ended, or nil. It asks the group only after a change.
func (p *permit) check() error {
	if !notify.Closed(p.changed()) {
		return nil
	}
	_, _, err := p.renew(context.Background())
	return err
}
