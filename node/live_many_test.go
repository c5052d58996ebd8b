package node_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

// A follower has 128 requests at a publisher at a time, each for up to 20 seconds.
func TestFollowMoreTicketsThanRequests(t *testing.T) {
	testbed.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const count = 300
		start := simulated(t)
		ann, bob := start("20.1.0.1", fabric.Line{}), start("20.2.0.1", fabric.Line{})
		publish := func(i int, version string) (root cid.Cid, ticket string) {
			o := node.AddOptions{Share: &node.ShareOptions{Live: fmt.Sprint("/", i)}, Ticket: func(text string) { ticket = text }}
			return addText(t, ann, fmt.Sprint(i, version), o), ticket
		}

		ctx, cancel := context.WithCancel(t.Context())
		var followers sync.WaitGroup
		defer func() { cancel(); followers.Wait() }()
		var seen sync.Map
		for i := range count {
			_, ticket := publish(i, "old")
			followers.Go(func() {
				for v := range bob.Follow(ctx, ticket) {
					seen.Store(v.Cid, true)
				}
			})
		}
		synctest.Sleep(time.Minute)

		// Each of these waits for a request of its own, since the others have no news.
		for i := 0; i < count; i += 30 {
			root, _ := publish(i, "new")
			synctest.Sleep(41 * time.Second)
			if _, ok := seen.Load(root); !ok {
				t.Errorf("the new version of ticket %d has not arrived", i)
			}
		}
	})
}
