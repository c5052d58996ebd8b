package node_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const versionSize = 3 << 19 // bytes, in two leaves

// slowSender returns a node whose line is slow enough for fine pieces to be worth their round trips.
func slowSender(t *testing.T) *node.Node {
	return online(t, node.Options{Limits: node.Limits{UpBytesPerSec: 10e6}, LimitLAN: true})
}

// scattered returns a version that shares only small pieces with data.
func scattered(data []byte) []byte {
	data = slices.Clone(data)
	for i := 0; i < len(data); i += 20_000 {
		data[i]++
	}
	return data
}

func bytesSentBy(n *node.Node) int64 {
	s := n.Stats().Exchange
	return s.BytesOut + s.Swarm.BytesOut
}

// wantTravels checks whether f makes the sender send only differences, or all of a version.
func wantTravels(t *testing.T, sender *node.Node, whole bool, f func()) {
	t.Helper()
	before := bytesSentBy(sender)
	f()
	if sent := bytesSentBy(sender) - before; (whole && sent < versionSize/2) || (!whole && sent > versionSize/5) {
		t.Errorf("%d of %d bytes were sent; want all: %t", sent, versionSize, whole)
	}
}

// offerVersion adds data at the sender, by a ticket or in public, and lets the receiver reach it.
func offerVersion(t *testing.T, from, to *node.Node, data []byte, private bool) unixfs.Path {
	if private {
		return unixfs.Path{Root: must.Get(to.OpenTicket(t.Context(), shared(t, from, data, node.ShareOptions{}))).Cid}
	}
	must.Succeed(t, to.Connect(t.Context(), from.Addrs()[0]))
	return unixfs.Path{Root: must.Get(from.Add(t.Context(), bytes.NewReader(data), node.AddOptions{})).Cid}
}

func TestUpdatePinReusesOnlyWhatItsSenderMayHave(t *testing.T) {
	for name, c := range map[string]struct{ wasPrivate, isPrivate, otherSender, whole bool }{
		"public":                      {otherSender: true},
		"public, then private":        {isPrivate: true, otherSender: true},
		"private":                     {wasPrivate: true, isPrivate: true},
		"private, then public":        {wasPrivate: true, whole: true},
		"private, then from a second": {wasPrivate: true, isPrivate: true, otherSender: true, whole: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sender, bob, data := slowSender(t), online(t, node.Options{}), randomBytes(1, versionSize)
			old := must.Get(bob.Pin(t.Context(), offerVersion(t, sender, bob, data, c.wasPrivate), "", nil))
			if c.otherSender {
				sender = slowSender(t)
			}

			// Even coarse pieces would match the shifted version.
			next := scattered(data)
			if c.whole {
				next = slices.Concat([]byte("shifted"), data)
			}
			path := offerVersion(t, sender, bob, next, c.isPrivate)
			wantTravels(t, sender, c.whole, func() { must.Get(bob.UpdatePin(t.Context(), old, path, nil)) })
			if !bytes.Equal(read(t, node.LocalOnly(t.Context()), bob, path.Root), next) {
				t.Error("the pin has other bytes")
			}
		})
	}
}

func TestFollowingPinFetchesDifferences(t *testing.T) {
	t.Parallel()
	ann, bob, data := slowSender(t), online(t, node.Options{}), randomBytes(1, versionSize)
	var ticket string
	publish := func(name string, data []byte) cid.Cid {
		adder := ann.NewAdd(node.AddOptions{Share: &node.ShareOptions{Live: liveID}, Ticket: func(text string) { ticket = text }})
		must.Get(adder.File(t.Context(), name, bytes.NewReader(data), 0, time.Time{}))
		must.Get(adder.File(t.Context(), "wide/size", strings.NewReader(fmt.Sprint(len(data))), 0, time.Time{}))
		for i := range 600 {
			must.Get(adder.File(t.Context(), fmt.Sprint("wide/", i), strings.NewReader(fmt.Sprint(i)), 0, time.Time{}))
		}
		return must.Get(adder.Commit(t.Context(), nil)).Cid
	}
	publish("first", data)
	must.Get(bob.PinNewest(t.Context(), ticket, "", nil))

	for _, name := range []string{"first", "renamed"} {
		data = append(scattered(data), 1)
		wantTravels(t, ann, false, func() { awaitFollowingPin(t, bob, publish(name, data)) })
	}

	// The wide folder's node has 28 kB, and the last leaf half a megabyte.
	before := bytesSentBy(ann)
	awaitFollowingPin(t, bob, publish("renamed", append(data, 1)))
	if sent := bytesSentBy(ann) - before; sent > 8000 {
		t.Errorf("an appended byte has cost %d bytes", sent)
	}
}

// getFile downloads a file by a job, as from the sender whose history that is.
func getFile(t *testing.T, n, sender *node.Node, path unixfs.Path, out string, history *extract.History, inPlace bool) {
	t.Helper()
	job := must.Get(adapter.Of(n).AssembleOnto(t.Context(), path, assemble.Options{Sender: sender.ID()}))
	defer job.Close()
	o := extract.Options{Existing: extract.Replace, History: func(string) *extract.History { return history }}
	o.InPlace, o.Began = inPlace, time.Now().Add(time.Hour)
	must.Get(extract.Assemble(t.Context(), out, job, must.Get(job.Plan(t.Context())), o))
}

func TestLeavesBuiltFromOwnFilesAreWithheld(t *testing.T) {
	for _, inPlace := range []bool{true, false} {
		ann, bob, history := slowSender(t), online(t, node.Options{}), new(extract.History)
		out, data := filepath.Join(t.TempDir(), "own"), randomBytes(1, 1<<20+900_000)
		must.Succeed(t, os.WriteFile(out, data, 0o600))

		// The second version is built from the first, which has the user's bytes.
		for range 2 {
			data = slices.Concat([]byte("shifted"), data)
			path, before := offerVersion(t, ann, bob, data, true), bytesSentBy(ann)
			getFile(t, bob, ann, path, out, history, inPlace)
			if sent := bytesSentBy(ann) - before; sent > 1<<20 || !bytes.Equal(must.Get(os.ReadFile(out)), data) {
				t.Errorf("in place %t: %d bytes were sent, or the file is wrong", inPlace, sent)
			}
			for leaf := range slices.Chunk(data, 1<<20) {
				if here(t, bob, must.Get(block.New(leaf, block.Prefix{Codec: cid.Raw})).Cid()) {
					t.Errorf("in place %t: the node can serve a leaf with the user's bytes", inPlace)
				}
			}
		}
	}
}

func TestOnlyTheSenderDescribesFinely(t *testing.T) {
	t.Parallel()
	ann, carol, bob := slowSender(t), slowSender(t), online(t, node.Options{})
	out, history, data := filepath.Join(t.TempDir(), "file"), new(extract.History), randomBytes(1, versionSize)
	getFile(t, bob, ann, offerVersion(t, ann, bob, data, true), out, history, true)

	data = scattered(data)
	wantTravels(t, ann, false, func() { getFile(t, bob, ann, offerVersion(t, ann, bob, data, true), out, history, true) })

	// Carol has the next version and serves it alone, but has never had the last one.
	data = scattered(data)
	wantTravels(t, carol, true, func() { getFile(t, bob, ann, offerVersion(t, carol, bob, data, true), out, history, true) })
}
