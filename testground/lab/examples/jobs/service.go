package main

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// work answers jobs until the node closes, and then names each client on the topic "served".
func work(n *node.Node, do http.HandlerFunc) error {
	listener, err := n.Listen("jobs")
	if err != nil {
		return err
	}
	if _, err := n.Advertise("jobs"); err != nil {
		return err
	}
	return http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		do(w, r)
		go n.PublishMessage(context.Background(), "served", []byte(r.RemoteAddr))
	}))
}

// submit gives a job to one worker after another, and returns the first answer.
func submit(ctx context.Context, n *node.Node, path string) (*http.Response, error) {
	dial := func(ctx context.Context, _, peer string) (net.Conn, error) { return n.Dial(ctx, peer, "jobs") }
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: 20 * time.Second}
	for worker, err := range n.Find(ctx, "jobs") {
		if err != nil {
			return nil, err
		}
		if answer, err := client.Get("http://" + worker.String() + path); err == nil {
			return answer, nil
		}
	}
	return nil, node.ErrPeerNotFound
}
