package assemble

import "context"

// A Func calls f with a job for the content at ref. Only some fields of o reach the job. progress gets the bytes that are
// done, and an estimate of all. A non-empty id lets control.Client.Watch follow the fetch.
type Func[Ref any] func(ctx context.Context, ref Ref, id string, o Options, progress func(done, total int64), f func(Node) error) error

// A Handle, embedded in a public type, offers a Func to this module without adding a public name.
type Handle[Ref any] struct{ run Func[Ref] }

// NewHandle returns a handle for which [Of] returns run.
func NewHandle[Ref any](run Func[Ref]) Handle[Ref] { return Handle[Ref]{run} }

func (h Handle[Ref]) handle() Func[Ref] { return h.run }

// Of returns the Func of a client that embeds a Handle.
func Of[Ref any](client interface{ handle() Func[Ref] }) Func[Ref] { return client.handle() }
