package node_test

import (
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// TestContracts holds every method in the table to the contracts in the package comment.
func TestContracts(t *testing.T) {
	testbed.Long(t)
	for _, contract := range []struct {
		name string
		test func(*fixture)
	}{
		{"every method is listed", testListed},
		{"slices are not shared", testSlices},
		{"zero arguments", testZeroArguments},
		{"zero receivers", testZeroReceivers},
		{"calls after Close", testAfterClose},
		{"Close during calls", testCloseDuringCalls},
		{"Close of a handle", testCloseOfHandles},
		{"Close from a callback", testCloseFromCallbacks},
		{"blocked streams", testBlockedStreams},
		{"blocked store", testBlockedStore},
	} {
		t.Run(contract.name, func(t *testing.T) {
			contract.test(newFixture(t, node.Options{Repo: t.TempDir()}, online(t, node.Options{})))
		})
	}
}

// usual are the methods that leave their receiver open.
func usual() []method {
	return slices.DeleteFunc(slices.Clone(methods), func(m method) bool { return m.is(closes) })
}

func testListed(f *fixture) {
	listed := make(map[string]bool)
	for _, m := range methods {
		listed[m.name] = true
	}
	var all []string
	for _, dir := range []string{"../node", "../gossip", "../crdt/replica"} {
		all = append(all, declaredMethods(dir)...)
	}
	for _, m := range methods { // those that embedded types bring
		if c := f.prepare(m); m.owner() != "node.Node" { // export_test.go adds to that one
			for promoted := range c.on.Type().Methods() {
				all = append(all, m.owner()+"."+promoted.Name)
			}
		}
	}
	slices.Sort(all)
	for _, name := range slices.Compact(all) {
		if !listed[name] {
			f.t.Errorf("%s is not in the table of contract_table_test.go", name)
		}
	}
}

// declaredMethods returns the exported methods of exported types in the source of a package.
func declaredMethods(dir string) (names []string) {
	for _, name := range must.Get(fs.Glob(os.DirFS(dir), "*.go")) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file := must.Get(parser.ParseFile(token.NewFileSet(), path.Join(dir, name), nil, parser.SkipObjectResolution))
		for _, decl := range file.Decls {
			fn, isFunc := decl.(*ast.FuncDecl)
			if !isFunc || fn.Recv == nil || !fn.Name.IsExported() {
				continue
			}
			for n := range ast.Preorder(fn.Recv.List[0].Type) {
				if typ, isName := n.(*ast.Ident); isName {
					if typ.IsExported() {
						names = append(names, file.Name.Name+"."+typ.Name+"."+fn.Name.Name)
					}
					break
				}
			}
		}
	}
	return names
}

// A caller that overwrites arguments and results changes no later result. The race detector sees
// what goroutines of the node still read.
func testSlices(f *fixture) {
	for _, m := range usual() {
		var results [2]string
		for i := range results {
			c := f.prepare(m)
			c.reuse = true
			o := c.do(f.t)
			if o.err != nil && !m.is(mayFail|waits) {
				f.t.Errorf("%s: %v", m.name, o.err)
			}
			results[i] = o.String()
			overwrite(o.values...)
		}
		if results[0] != results[1] && !m.is(varies) {
			f.t.Errorf("%s returned %s, then %s", m.name, results[0], results[1])
		}
	}
}

// mustNotBeZero reports whether the zero value of a parameter is an error.
func mustNotBeZero(m method, typ reflect.Type) bool {
	if typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	switch typ {
	case reflect.TypeFor[unixfs.Path](), reflect.TypeFor[io.Reader](), reflect.TypeFor[io.Writer](),
		reflect.TypeFor[peer.ID](), reflect.TypeFor[peer.AddrInfo](), reflect.TypeFor[replica.Ticket]():
		return true
	case reflect.TypeFor[cid.Cid](), reflect.TypeFor[commit.ID](), reflect.TypeFor[commit.Author]():
		return !m.is(takesZero)
	}
	return typ.Kind() == reflect.Func && !m.is(takesZero)
}

func testZeroArguments(f *fixture) {
	for _, m := range usual() {
		typ := f.prepare(m).fn().Type()
		for i := range typ.NumIn() {
			if typ.In(i) == reflect.TypeFor[context.Context]() {
				continue
			}
			c := f.prepare(m)
			if c.in[i] = reflect.Zero(typ.In(i)); typ.In(i).Kind() == reflect.Slice {
				c.in[i] = reflect.MakeSlice(typ.In(i), 1, 1)
			}
			o := c.do(f.t)
			refused := o.err != nil && !errors.Is(o.err, context.Canceled)
			if o.fallible && !refused && mustNotBeZero(m, typ.In(i)) {
				f.t.Errorf("%s with a zero %s: got %v, want it refused", m.name, typ.In(i), o.err)
			}
		}
	}
}

func testZeroReceivers(f *fixture) {
	for _, m := range methods {
		if strings.HasPrefix(m.name, "fs.") {
			continue // interfaces
		}
		c := f.prepare(m)
		zeros := []reflect.Value{reflect.New(c.on.Type().Elem())}
		if m.owner() == "gossip.Gossip" { // as an offline node returns it
			zeros = append(zeros, reflect.Zero(c.on.Type()))
		}
		for _, c.on = range zeros {
			if o := c.do(f.t); o.fallible && o.err == nil && !m.is(reports|closes) {
				f.t.Errorf("%s of a zero value: no error", m.name)
			}
		}
	}
}

func (f *fixture) prepareAll(list []method) (calls []*call) {
	for _, m := range list {
		calls = append(calls, f.prepare(m))
	}
	return calls
}

func (f *fixture) close() {
	f.t.Helper()
	if err := start(f.t, "Close", func() outcome { return outcome{err: f.n.Close()} })().err; err != nil {
		f.t.Errorf("Close: %v", err)
	}
}

func testAfterClose(f *fixture) {
	calls := f.prepareAll(methods)
	f.close()
	for _, c := range calls {
		o := start(f.t, c.name, c.run)()
		switch {
		case !o.fallible || c.is(reports):
		case c.is(closes) != (o.err == nil):
			f.t.Errorf("%s after Close: error %v", c.name, o.err)
		case strings.HasPrefix(c.name, "node.") && !c.is(closes) && !errors.Is(o.err, node.ErrClosed):
			f.t.Errorf("%s after Close: got %v, want ErrClosed", c.name, o.err)
		}
	}
}

// All methods run again and again, side by side, while the node is closed twice at once.
func testCloseDuringCalls(f *fixture) {
	var (
		closed  atomic.Bool
		running sync.WaitGroup
		ends    []func() outcome
	)
	for _, c := range f.prepareAll(usual()) {
		running.Add(1)
		ends = append(ends, start(f.t, c.name, func() (o outcome) {
			running.Done()
			for !closed.Load() && o.panicked == "" {
				o = c.run()
				runtime.Gosched()
			}
			return o
		}))
	}
	running.Wait()
	ends = append(ends, start(f.t, "Close", func() outcome { return outcome{err: f.n.Close()} }))
	f.close()
	closed.Store(true)
	for _, end := range ends {
		end()
	}
}

// isHandle reports whether each call of m gets a receiver of its own.
func isHandle(m method) bool { return m.owner() != "node.Node" && m.owner() != "replica.Replica" }

func testCloseOfHandles(f *fixture) {
	for _, m := range methods {
		if !isHandle(m) || !f.prepare(m).closeReceiver() {
			continue
		}
		c := f.prepare(m)
		end := start(f.t, m.name, c.run)
		runtime.Gosched()
		start(f.t, m.owner()+".Close", func() (o outcome) { c.closeReceiver(); c.closeReceiver(); return o })()
		end()
		if o := start(f.t, m.name, c.run)(); o.fallible && !m.is(reports) && m.is(closes) != (o.err == nil) {
			f.t.Errorf("%s after its receiver was closed: error %v", m.name, o.err)
		}
	}
}

// another returns a fixture for a test that closes the node. It is in memory, which is faster,
// unless m needs a repo.
func (f *fixture) another(m method) *fixture {
	if m.name == "node.Node.Backup" || m.name == "node.Node.Verify" {
		return newFixture(f.t, node.Options{Repo: f.t.TempDir()}, f.peer)
	}
	return newFixture(f.t, node.Options{}, f.peer)
}

// onCallback makes c call hook in each of its callbacks and for each element that it yields. It
// reports whether there is any such place.
func (c *call) onCallback(hook func()) (has bool) {
	c.body = hook
	for i, v := range c.in {
		hooked, found := withCallbacks(v, hook)
		c.in[i], has = hooked, has || found
	}
	for out := range c.fn().Type().Outs() {
		has = has || out.Kind() == reflect.Func && (out.CanSeq() || out.CanSeq2())
	}
	return has
}

func testCloseFromCallbacks(f *fixture) {
	var ends []func() outcome
	for _, m := range usual() {
		if !f.prepare(m).onCallback(func() {}) {
			continue
		}
		own := f.another(m)
		c := own.prepare(m)
		c.onCallback(func() { own.n.Close() })
		if m.is(waits) {
			time.AfterFunc(100*time.Millisecond, func() { c.cancel(nil) })
		}
		ends = append(ends, start(f.t, m.name, c.run))
	}
	for _, end := range ends {
		end()
	}
}

// block replaces the reader or writer of c with one that blocks. The channel is closed when it
// does; it is nil if c has no stream.
func (c *call) block(t *testing.T) (blocked chan struct{}) {
	for i := range c.in {
		if typ := c.fn().Type().In(i); typ == reflect.TypeFor[io.Reader]() || typ == reflect.TypeFor[io.Writer]() {
			blocked = make(chan struct{})
			c.in[i] = reflect.ValueOf(blockedStream{sync.OnceFunc(func() { close(blocked) }), t.Context().Done()})
		}
	}
	return blocked
}

func testBlockedStreams(f *fixture) {
	var checks []func()
	for _, m := range usual() {
		if m.owner() == "node.BackupFolder" || f.prepare(m).block(f.t) == nil {
			continue // that one has neither a context nor Close
		}
		for _, by := range []string{"context", "node", "handle"} {
			if by == "handle" && (!isHandle(m) || m.owner() == "replica.Doc") {
				continue
			}
			own := f
			if by == "node" {
				own = f.another(m)
			}
			c := own.prepare(m)
			blocked, end := c.block(f.t), start(f.t, m.name+" ended by its "+by, c.run)
			start(f.t, m.name+" before its stream", func() (o outcome) { <-blocked; return o })()
			switch by {
			case "context":
				c.cancel(nil)
			case "node":
				go own.n.Close()
			case "handle":
				c.closeReceiver()
			}
			checks = append(checks, func() {
				if err := end().err; err == nil || errors.Is(err, context.Canceled) != (by == "context") {
					f.t.Errorf("%s ended by its %s: got %v", m.name, by, err)
				}
			})
		}
	}
	for _, check := range checks {
		check()
	}
}

// Calls that wait for the store end with their context, and with Close.
func testBlockedStore(f *fixture) {
	for _, byClose := range []bool{false, true} {
		store := &stallingStore{Mem: blockstore.NewMem()}
		own := newFixture(f.t, node.Options{Store: store}, f.peer)
		calls := own.prepareAll(usual())
		store.stalls.Store(true)
		var ends []func() outcome
		for _, c := range calls {
			ends = append(ends, start(f.t, c.name, c.run))
		}
		<-time.After(100 * time.Millisecond) // a call that is not blocked yet is tested too, only less
		if byClose {
			own.close()
		} else {
			for _, c := range calls {
				c.cancel(nil)
			}
		}
		for _, end := range ends {
			end()
		}
		store.stalls.Store(false)
	}
}
