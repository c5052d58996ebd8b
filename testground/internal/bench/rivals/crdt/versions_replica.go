package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/ipfs/go-datastore/query"
	badgerds "github.com/ipfs/go-ds-badger4"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// site is a replica on a synced Badger database.
type site struct {
	*replica.Replica
	dir  string
	host host.Host
	end  func() error
}

// openSite opens the database in dir. With a network, the replica serves its peers.
func openSite(ctx context.Context, dir string, key byte, window time.Duration, net *fabric.Fabric) (s *site, err error) {
	db, err := badgerds.NewDatastore(dir, badgerOptions(true))
	if err != nil {
		return nil, err
	}
	s = &site{dir: dir}
	if net != nil {
		if s.host, err = newHost(net, key); err != nil {
			return nil, errors.Join(err, db.Close())
		}
	}
	if s.Replica, err = replica.Open(ctx, replica.Options{Store: db, Key: keyOf(key), Host: s.host, Window: window}); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s.Run(ctx) // it ends with Close
	}()
	s.end = func() error {
		err := s.Close()
		<-done
		if s.host != nil {
			err = errors.Join(err, s.host.Close())
		}
		return errors.Join(err, db.Close())
	}
	return s, nil
}

// withSite calls f with a site that has an empty database in a new folder.
func withSite(ctx context.Context, parent string, key byte, window time.Duration, net *fabric.Fabric, f func(*site) error) error {
	dir, err := os.MkdirTemp(parent, "site")
	if err != nil {
		return err
	}
	s, err := openSite(ctx, dir, key, window, net)
	if err != nil {
		return err
	}
	err = f(s)
	return errors.Join(err, s.end())
}

// siteSize returns how many bytes of keys and values the documents take in a closed site's database.
func siteSize(ctx context.Context, dir string) (size int64, err error) {
	db, err := badgerds.NewDatastore(dir, badgerOptions(true))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	list, err := db.Query(ctx, query.Query{Prefix: "/crdt"})
	if err != nil {
		return 0, err
	}
	entries, err := list.Rest()
	for _, e := range entries {
		size += int64(len(e.Key) + len(e.Value))
	}
	return size, err
}

func (s *site) create(ctx context.Context, private bool) (*replica.Doc, error) {
	if private {
		return s.CreatePrivate(ctx, docName, replica.PrivateOptions{Recovery: cardOf(recoveryKey)})
	}
	return s.CreatePublic(ctx, docName)
}

// typeCommits makes one Update of every so many transactions.
func typeCommits(ctx context.Context, d *replica.Doc, tr *trace, every int) error {
	for txns := range slices.Chunk(tr.Txns, every) {
		_, err := d.Update(ctx, func(tx *crdt.Tx) (err error) {
			for _, t := range txns {
				err = errors.Join(err, t.edit(tx))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// stored returns the folder of a database that holds the trace.
func stored(ctx context.Context, private bool, tr *trace, parent string) (dir string, err error) {
	err = withSite(ctx, parent, authorKey, 0, nil, func(s *site) error {
		d, err := s.create(ctx, private)
		dir = s.dir
		if err != nil {
			return err
		}
		return typeCommits(ctx, d, tr, commitEdits)
	})
	return dir, err
}

func replicaPairings(ctx context.Context, tr *trace, dir string) []pairing {
	typing := func(window time.Duration, f func(*replica.Doc) error) func(bool) (task, func() error, error) {
		return func(private bool) (task, func() error, error) {
			return typeReplica(ctx, private, dir, window, f), nil, nil
		}
	}
	joining := func(key byte) func(bool) (task, func() error, error) {
		return func(private bool) (task, func() error, error) { return joinReplica(ctx, private, tr, dir, key) }
	}
	return []pairing{
		{"replica: type, with a window of 10 ms", tr, typing(window, func(d *replica.Doc) error { return typeAhead(ctx, d, tr) })},
		{"replica: type, 10 to a commit", tr, typing(0, func(d *replica.Doc) error { return typeCommits(ctx, d, tr, joinEdits) })},
		{"replica: load", tr, func(private bool) (task, func() error, error) { return loadReplica(ctx, private, tr, dir) }},
		{"replica: catch up, 10 to a commit", tr, joining(memberKey)},
		{"replica: catch up as a new member, 10 to a commit", tr, joining(newcomerKey)},
	}
}

// joinEdits is the number of edits in a commit of those rows whose cost lies in the commits.
const joinEdits = 10

func typeReplica(ctx context.Context, private bool, dir string, window time.Duration, typeIn func(*replica.Doc) error) task {
	return func(measure func(func() error) error) (text string, err error) {
		err = withSite(ctx, dir, authorKey, window, nil, func(s *site) error {
			d, err := s.create(ctx, private)
			if err == nil {
				err = measure(func() error { return typeIn(d) })
			}
			if err == nil {
				text, err = textIn(ctx, d)
			}
			return err
		})
		return text, err
	}
}

func loadReplica(ctx context.Context, private bool, tr *trace, parent string) (task, func() error, error) {
	dir, err := stored(ctx, private, tr, parent)
	return func(measure func(func() error) error) (text string, err error) {
		s, err := openSite(ctx, dir, authorKey, 0, nil)
		if err != nil {
			return "", err
		}
		err = measure(func() error {
			d, err := s.Open(ctx, docName)
			if err == nil {
				text, err = textIn(ctx, d)
			}
			return err
		})
		return text, errors.Join(err, s.end())
	}, nil, err
}

// joinReplica measures a device that fetches a document from its author, and the author who serves it.
func joinReplica(ctx context.Context, private bool, tr *trace, parent string, key byte) (task, func() error, error) {
	dir, err := os.MkdirTemp(parent, "author")
	if err != nil {
		return nil, nil, err
	}
	net := fabric.New(fabric.Options{Seed: 1})
	author, err := openSite(ctx, dir, authorKey, 0, net)
	if err != nil {
		net.Close()
		return nil, nil, err
	}
	end := func() error {
		defer net.Close()
		return author.end()
	}
	ticket, err := author.share(ctx, private, tr, key)
	if err != nil {
		return nil, nil, errors.Join(err, end())
	}
	return func(measure func(func() error) error) (text string, err error) {
		err = withSite(ctx, parent, key, 0, net, func(s *site) error {
			return measure(func() error {
				if err := s.host.Connect(ctx, peer.AddrInfo{ID: author.host.ID(), Addrs: author.host.Addrs()}); err != nil {
					return err
				}
				d, err := s.Join(ctx, ticket, docName)
				if err == nil {
					text, err = textIn(ctx, d)
				}
				return err
			})
		})
		return text, err
	}, end, nil
}

// share types the trace into a new document. It invites the member before that, or the newcomer afterwards.
func (s *site) share(ctx context.Context, private bool, tr *trace, key byte) (ticket replica.Ticket, err error) {
	d, err := s.create(ctx, private)
	if err != nil {
		return ticket, err
	}
	steps := []func() error{
		func() (err error) {
			if private {
				ticket, err = d.InviteCard(ctx, cardOf(key), commit.Write)
			} else {
				ticket, err = d.Invite(ctx, cardOf(key).Device, commit.Write)
			}
			return err
		},
		func() error { return typeCommits(ctx, d, tr, joinEdits) },
	}
	if key == newcomerKey {
		slices.Reverse(steps)
	}
	err = errors.Join(steps[0](), steps[1]())
	return ticket, err
}
