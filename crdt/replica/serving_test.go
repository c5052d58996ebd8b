package replica_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// A member takes a missing protocol for a refusal, so none may start after OnServing.
func TestEveryProtocolPrecedesOnServing(t *testing.T) {
	inLab(t, func(l *lab) {
		hosts := make(chan host.Host)
		served := make(chan []protocol.ID, 1)
		ann := l.person(1, replica.Options{OnServing: func() { served <- (<-hosts).Mux().Protocols() }})
		hosts <- ann.host
		synctest.Wait()
		if first, all := <-served, ann.host.Mux().Protocols(); !slices.Equal(first, all) {
			t.Errorf("serves %v at first, and then %v", first, all)
		}
	})
}
