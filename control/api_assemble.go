package control

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/control/internal/fdpass"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// The routes of an assemble.Job. The request to routeAssemble claims a loan, so it cannot come over TCP. It opens the
// job, reports its progress, and lasts as long as the job. The other requests name the job, whose ID is a secret.
const (
	routeAssemble = "assemble"
	// entriesSize is about how many bytes of entries make one event.
	entriesSize = 256 << 10
)

// assembling is the progress event of a job.
type assembling struct {
	Job   string `json:"job"`
	Done  int64  `json:"done"`  // bytes
	Total int64  `json:"total"` // bytes
}

// assembled is the result of a step.
type assembled struct {
	Unsuitable string         `json:"unsuitable,omitempty"` // the text of an assemble.ErrUnsuitable
	Round      assemble.Round `json:"round,omitzero"`
	Same       []bool         `json:"same,omitempty"`
	Fetched    int64          `json:"fetched,omitempty"` // bytes of the blocks fetched so far
}

// someEntries is an item of a step.
type someEntries struct {
	Entries []assemble.Entry `json:"entries"`
}

// assemble is the client's assemble.Func. If ctx has patience, it calls f again after a restart of the daemon.
func (c *Client) assemble(ctx context.Context, r Ref, id string, o assemble.Options, progress func(done, total int64), f func(assemble.Node) error) error {
	q := r.query()
	q.Set("id", id)
	setFlag(q, "update", o.Update)
	setFlag(q, "sparing", o.Sparing)
	setFlag(q, "eager", o.Eager)
	if o.Sender != "" {
		q.Set("sender", o.Sender.String())
	}
	addSelection(q, o.Only)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// Each attempt needs a new loan, so the transfer sends its request through j.open.
	j := &remoteJob{c: c}
	t := c.transferOf(ctx, http.MethodPost, routeAssemble, q)
	if t == nil {
		t = &transfer{c: c, query: q}
	}
	t.open = func(ctx context.Context) (*http.Response, error) { return j.open(ctx, t.query) }
	resp, err := t.send(ctx)
	if errors.Is(err, fdpass.ErrUnsupported) {
		return fmt.Errorf("%w: the daemon cannot receive open files", assemble.ErrUnsuitable)
	}

	for err == nil {
		err = j.run(ctx, resp, progress, f)
		if !t.lostDaemon(err) || t.patience.Limit <= 0 {
			break
		}
		if resp, err = t.resend(ctx, err); err == nil {
			t.patience.Tell(redial.Moving)
		}
	}
	return err
}

// remoteJob is the assemble.Node of a client.
type remoteJob struct {
	c    *Client
	loan *fdpass.Conn
	id   string

	fetched atomic.Int64 // bytes, at the last step
}

// Fetched returns the bytes of the blocks that the node has received for the job.
func (j *remoteJob) Fetched() int64 { return j.fetched.Load() }

func (j *remoteJob) open(ctx context.Context, query url.Values) (*http.Response, error) {
	loan, id, err := j.c.lend(ctx)
	if err != nil {
		return nil, err
	}
	query = maps.Clone(query)
	query.Set("loan", id)
	resp, err := j.c.send(ctx, http.MethodPost, routeAssemble, query, nil, "")
	if err != nil {
		return nil, errors.Join(err, loan.Close())
	}
	j.loan = loan
	return resp, nil
}

// run calls f while the job that resp reports on is open.
func (j *remoteJob) run(ctx context.Context, resp *http.Response, progress func(done, total int64), f func(assemble.Node) error) error {
	defer j.loan.Close()

	// The response streams progress for as long as the job is open. Its first event brings the job's ID.
	opened, ended := make(chan string, 1), make(chan error, 1)
	go func() {
		defer close(opened)
		ended <- readEvents(resp.Body, on(kindProgress, func(p assembling) {
			progress(p.Done, p.Total)
			select {
			case opened <- p.Job:
			default:
			}
		}), nil)
	}()

	var ok bool
	j.id, ok = <-opened
	if !ok {
		_ = resp.Body.Close() // it has ended
		return interrupted(ctx, errors.Join(<-ended, truncated(nil)))
	}

	err := f(j)
	_ = resp.Body.Close() // which ends the job
	<-ended
	return err
}

// step calls a method of the job.
func (j *remoteJob) step(ctx context.Context, name string, form url.Values) (result assembled, entries []assemble.Entry, _ error) {
	form.Set("job", j.id)
	resp, err := j.c.send(ctx, http.MethodPost, routeAssemble+"/"+name, nil, strings.NewReader(form.Encode()), typeForm)
	if err == nil {
		defer resp.Body.Close()
		err = readEvents(resp.Body, on(kindItem, func(some someEntries) { entries = append(entries, some.Entries...) }), &result)
	}

	if err == nil {
		j.fetched.Store(result.Fetched)
	}

	// Errors arrive as text. Restore the two that callers branch on: a lost daemon, and ErrUnsuitable.
	switch {
	case errors.Is(err, context.Canceled) && ctx.Err() == nil: // by a daemon that stops
		err = truncated(nil)
	case result.Unsuitable != "":
		err = fmt.Errorf("%w%s", assemble.ErrUnsuitable, strings.TrimPrefix(result.Unsuitable, assemble.ErrUnsuitable.Error()))
	}
	return result, entries, interrupted(ctx, err)
}

// offer is step for a method that takes offers.
func (j *remoteJob) offer(ctx context.Context, name string, offers []assemble.Offer, toRepo bool) (assembled, error) {
	list, err := json.Marshal(offers)
	if err != nil {
		return assembled{}, err
	}
	for _, o := range offers { // fewer than fdpass.Window, so they need no receiver yet
		if o.File == nil {
			continue
		}
		if err := j.loan.Send(ctx, o.File); err != nil {
			return assembled{}, unreachable(ctx, routeAssemble, err)
		}
	}
	result, _, err := j.step(ctx, name, url.Values{"offers": {string(list)}, "to-repo": {strconv.FormatBool(toRepo)}})
	return result, err
}

func (j *remoteJob) Plan(ctx context.Context) (assemble.Round, error) {
	result, files, err := j.step(ctx, "plan", url.Values{})
	if err != nil {
		return assemble.Round{}, err
	}
	result.Round.Files = files
	return result.Round, nil
}

func (j *remoteJob) Suggest(ctx context.Context, nodes [][]byte, root cid.Cid) error {
	list, _ := json.Marshal(nodes) // bytes cannot fail
	form := url.Values{"nodes": {string(list)}}
	if root.Defined() {
		form.Set("root", root.String())
	}
	_, _, err := j.step(ctx, "suggest", form)
	return err
}

func (j *remoteJob) Reuse(ctx context.Context, olds []assemble.Offer, toRepo bool) ([]bool, error) {
	result, err := j.offer(ctx, "reuse", olds, toRepo)
	return result.Same, err
}

func (j *remoteJob) Into(ctx context.Context, parts []assemble.Offer) error {
	_, err := j.offer(ctx, "into", parts, false)
	return err
}

func (j *remoteJob) Tree(ctx context.Context) ([]assemble.Entry, error) {
	_, entries, err := j.step(ctx, "tree", url.Values{})
	return entries, err
}

func (j *remoteJob) Fetch(ctx context.Context) ([]assemble.Entry, error) {
	_, entries, err := j.step(ctx, "fetch", url.Values{})
	return entries, err
}

func (j *remoteJob) Keep(ctx context.Context, moved []assemble.Offer) error {
	_, err := j.offer(ctx, "keep", moved, false)
	return err
}

// assemblies are the open jobs, by ID.
type assemblies struct{ byID sync.Map }

// assembly is an open job.
type assembly struct {
	job *assemble.Job
	// bind gives a step the job's deadline and cancellation, and judge explains the step's error with them.
	bind  func(context.Context) (context.Context, context.CancelFunc)
	judge func(error) error

	mu   sync.Mutex // guards the following field
	loan *fdpass.Conn
}

// assemble keeps a job open until its client hangs up. A timeout is left for a step to report, which knows what it
// was waiting for.
func (s *server) assemble(ctx context.Context, r *request) (any, error) {
	ref, o := r.path(), assemble.Options{Update: r.flag("update"), Sparing: r.flag("sparing"), Eager: r.flag("eager"), Sender: r.sender(), Only: r.selection()}
	loan, err := s.borrow(r.params)
	if err != nil {
		return nil, err
	}
	defer loan.Close()
	if r.err != nil {
		return nil, r.err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n, unwatch := s.watched(r)
	defer unwatch()
	job, err := adapter.Of(n).AssembleOnto(ctx, ref, o)
	if err != nil {
		return nil, err
	}
	defer job.Close()
	defer cancel() // first, since Close waits for a step

	// Steps arrive as separate requests, which find the job by this ID.
	id := rand.Text()
	s.assemblies.byID.Store(id, &assembly{job: job, loan: loan,
		bind: func(step context.Context) (context.Context, context.CancelFunc) {
			both, cancel := context.WithCancel(ctx)
			stop := context.AfterFunc(step, cancel)
			return both, func() { stop(); cancel() }
		},
		judge: func(err error) error { return s.judge(ctx, r, err) },
	})
	defer s.assemblies.byID.Delete(id)

	// The first event is sent at once, since it gives the client the ID. The loop watches the connection and not ctx,
	// so that the job outlasts its timeout.
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		done, total := job.Progress()
		if err := r.out.progress(assembling{id, done, total}); err != nil {
			return nil, err
		}
		select {
		case <-tick.C:
		case <-r.http.Context().Done():
			return nil, nil
		}
	}
}

// assembleStep calls one method of a job.
func (s *server) assembleStep(ctx context.Context, r *request) (any, error) {
	found, ok := s.assemblies.byID.Load(r.text("job"))
	if !ok {
		return nil, &Error{Code: CodeUnreachable, Message: "the daemon has stopped the download", Retryable: true, Hint: "repeat the command"}
	}
	a := found.(*assembly)
	ctx, cancel := a.bind(ctx)
	defer cancel()

	var (
		result  assembled
		entries []assemble.Entry
		err     error
	)
	switch step := r.http.PathValue("step"); step {
	case "plan":
		result.Round, err = a.job.Plan(ctx)
		entries = result.Round.Files
	case "suggest":
		var nodes [][]byte
		if json.Unmarshal([]byte(r.text("nodes")), &nodes) != nil {
			r.refuse("nodes", errors.New("not a list of blocks in base64"))
			return nil, r.err
		}
		root, _ := cid.Decode(r.text("root")) // without one, changed nodes travel whole
		err = a.job.Suggest(ctx, nodes, root)
	case "tree":
		entries, err = a.job.Tree(ctx)
	case "fetch":
		entries, err = a.job.Fetch(ctx)
	default:
		result.Same, err = a.offer(ctx, step, r)
	}

	// ErrUnsuitable travels as a result, so that the client can recognize it and stream the download instead. With any
	// other error, the entries that the step has returned are still sent.
	if errors.Is(err, assemble.ErrUnsuitable) {
		return assembled{Unsuitable: err.Error()}, nil
	}
	if err := sendEntries(r.out, entries); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, a.judge(err)
	}
	result.Fetched = a.job.Transfer().Bytes
	return result, nil
}

// offer runs a step that takes offers. Their files come by the loan.
func (a *assembly) offer(ctx context.Context, step string, r *request) (same []bool, err error) {
	var offers []assemble.Offer
	toRepo := r.flag("to-repo")
	if err := json.Unmarshal([]byte(r.text("offers")), &offers); err != nil || len(offers) > assemble.OffersMax {
		r.refuse("offers", errors.New("not a list of up to 128 files"))
	}
	if step != "keep" && step != "reuse" && step != "into" {
		r.refuse("step", errors.New("use plan, suggest, reuse, into, tree, fetch or keep"))
	}
	if r.err != nil {
		return nil, r.err
	}

	// Keep only names paths. The other steps receive one open file per offer, in the order of the list.
	if step == "keep" {
		return nil, a.job.Keep(ctx, offers)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range offers {
		if offers[i].File, err = a.loan.Receive(ctx, string(offers[i].Path)); err != nil {
			return nil, err
		}
		defer offers[i].File.Close()
	}

	if step == "into" {
		return nil, a.job.Into(ctx, offers)
	}
	return a.job.Reuse(ctx, offers, toRepo)
}

func sendEntries(out *stream, entries []assemble.Entry) error {
	const fixedSize = 100 // bytes of an entry without its path and target
	for len(entries) > 0 {
		n := 0
		for size := 0; n < len(entries) && size < entriesSize; n++ {
			size += fixedSize + len(entries[n].Path) + len(entries[n].Target)
		}
		if err := out.item(someEntries{entries[:n]}); err != nil {
			return err
		}
		entries = entries[n:]
	}
	return nil
}
