package reqresp

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// The requests take far longer than one timeout in all.
func TestRequestsBeyondTheLimitWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := must.Get(mocknet.FullMeshConnected(2))
		defer net.Close()
		client, server := net.Hosts()[0], net.Hosts()[1]
		p := &Protocol{Life: new(lifetime.Lifetime), RequestSize: 1, AnswerSize: 1, Timeout: 5 * time.Second, AnswersPerPeerMax: 4}
		server.SetStreamHandler("/echo", p.Handler(server, func(_ context.Context, _ network.Stream, request []byte) []byte {
			<-time.After(time.Second)
			return request
		}))

		var requests sync.WaitGroup
		for i := range byte(100) {
			requests.Go(func() {
				if answer, err := p.Ask(t.Context(), client, server.ID(), "/echo", []byte{i}); err != nil || answer[0] != i {
					t.Errorf("request %d: %v, %v", i, answer, err)
				}
			})
		}
		requests.Wait()
	})
}
