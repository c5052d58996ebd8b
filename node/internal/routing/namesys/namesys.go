// Package namesys implements IPNS: it keeps private keys, publishes signed records that point a key's name at
// content, renews them, and resolves IPNS names and DNSLink domains.
//
// boxo supplies the record format and the DNSLink parser. Its keystore and publisher are not used, because
// neither syncs a key before it returns, nor asks the network before it counts on from a stored record.
//
// Keys and records live in the state database, so a backup holds both as of one moment:
//
//	/names/keys/ID/LABEL   a private key, in libp2p's protobuf encoding; ID and LABEL are in hex
//	/names/records/ID      the last record of a name, as an entry in JSON; it outlives the key
//
// Invariant: a record is durable before any router sees it, and Publish numbers it above every record of its name
// that the state, the routers or a restored backup's original can have.
//
// Sources: the IPNS record and DNSLink specifications.
package namesys

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Errors that callers decide on.
var (
	// ErrNoKey means that no key has the label.
	ErrNoKey = errors.New("no such key")
	// ErrKeyExists means that another key has the label.
	ErrKeyExists = errors.New("a key with that name already exists")
	// ErrInvalid means a malformed name, label, key, record or option.
	ErrInvalid = errors.New("invalid argument")
	// ErrNotFound means that a name has no valid record.
	ErrNotFound = errors.New("could not resolve name")
	// ErrSequence means a sequence number that does not follow the name's last one.
	ErrSequence = errors.New("sequence number must be greater than the current record's")
)

// invalidError is ErrInvalid in words of its own.
type invalidError struct{ error }

func (invalidError) Is(target error) bool { return target == ErrInvalid }
func (e invalidError) Unwrap() error      { return e.error }

// Router stores and finds records, as the DHT does. A key is "/ipns/" and the binary name. Its answers are not trusted.
type Router interface {
	GetValue(ctx context.Context, key string) ([]byte, error)
	PutValue(ctx context.Context, key string, record []byte) error
}

// Options configure a System.
type Options struct {
	// State holds keys and records. Its batches must be atomic, and durable after Sync.
	State ds.Batching
	// Erase, if not nil, removes the bytes of deleted values with these key prefixes from the disk.
	Erase func(ctx context.Context, prefixes []string) error
	// Self is the node's identity, the key with the label Self.
	Self crypto.PrivKey
	// Routers are all asked, and all sent every record. Without any, only own names resolve.
	Routers []Router
	// Offline is the cause in errors of calls that need a router or DNS when there is none.
	Offline error
	// LookupTXT resolves DNSLink. With nil, domains do not resolve.
	LookupTXT func(ctx context.Context, domain string) ([]string, error)
	// Refuse, if not nil, is called with each path /ipns/NAME/… before it is resolved, also with those that other
	// names lead to. A key's name is in base 36. Its error ends the resolution.
	Refuse func(path string) error
	// Logger receives background events. nil discards them.
	Logger *slog.Logger
}

// System is a node's keys and names. It is safe for concurrent use.
type System struct {
	o        Options
	cache    cache
	checks   checks
	schedule *schedule

	// writing is held from reading keys or an entry until the change is durable, never while a router is asked.
	writing sync.Mutex
}

// New returns a System. It renews records only during Run.
func New(o Options) *System {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Offline == nil {
		o.Offline = errors.New("there is no router")
	}
	return &System{o: o, checks: checks{running: make(map[peer.ID]check)}, schedule: newSchedule()}
}

// write applies changes to the state in one durable step. A nil value deletes its key.
func (s *System) write(ctx context.Context, changes map[ds.Key][]byte) error {
	batch, err := s.o.State.Batch(ctx)
	if err != nil {
		return err
	}
	for key, value := range changes {
		if value == nil {
			err = batch.Delete(ctx, key)
		} else {
			err = batch.Put(ctx, key, value)
		}
		if err != nil {
			return err
		}
	}
	if err := batch.Commit(ctx); err != nil {
		return err
	}
	return s.o.State.Sync(ctx, ds.NewKey("/names"))
}
