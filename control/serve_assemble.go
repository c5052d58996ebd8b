package control

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/control/internal/fdpass"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// The routes of an assemble.Job. The request to routeAssemble claims a loan, so it cannot come over TCP. It opens the
// job, reports its progress, and lasts as long as the job. The other requests name the job, whose ID is a secret.
const (
	routeAssemble = "assemble"
	// entriesSize is about how many bytes of entries make one event.
	entriesSize = 256 << 10
)

// assemblies are the open jobs, by ID.
type assemblies struct{ byID sync.Map }

// assembly is an open job.
type assembly struct {
	job *assemble.Job
	// bind gives a step the job's deadline and end, and judge explains the step's error with them.
	bind  func(context.Context) (context.Context, context.CancelFunc)
	judge func(error) error

	mu   sync.Mutex // guards the following field
	loan *fdpass.Conn
}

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
}

// someEntries is an item of a step.
type someEntries struct {
	Entries []assemble.Entry `json:"entries"`
}

func (s *server) routeAssemble(mux *http.ServeMux) {
	mux.HandleFunc("POST /api/v1/"+routeAssemble, func(w http.ResponseWriter, r *http.Request) {
		s.events(func(ctx context.Context, p *params, out *stream) (any, error) { return nil, s.assemble(ctx, r, p, out) })(w, r)
	})
	mux.HandleFunc("POST /api/v1/"+routeAssemble+"/{step}", func(w http.ResponseWriter, r *http.Request) {
		s.events(func(ctx context.Context, p *params, out *stream) (any, error) {
			return s.assembleStep(ctx, r.PathValue("step"), p, out)
		})(w, r)
	})
}

// assemble keeps a job open until its client hangs up. A timeout is left for a step to report, which knows what it
// was waiting for.
func (s *server) assemble(ctx context.Context, r *http.Request, p *params, out *stream) error {
	ref := p.path()
	loan, err := s.borrow(p)
	if err != nil {
		return err
	}
	defer loan.Close()
	if p.err != nil {
		return p.err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	job, err := s.node.Assemble(ctx, ref)
	if err != nil {
		return err
	}
	defer job.Close()
	defer cancel() // first, since Close waits for a step
	defer s.fetches.begin(p.text("id"), func() Progress { return progressOf(job.Transfer()) })()
	id := rand.Text()
	s.assemblies.byID.Store(id, &assembly{job: job, loan: loan,
		bind: func(step context.Context) (context.Context, context.CancelFunc) {
			both, cancel := context.WithCancel(ctx)
			stop := context.AfterFunc(step, cancel)
			return both, func() { stop(); cancel() }
		},
		judge: func(err error) error { return s.judge(ctx, r, p, err) },
	})
	defer s.assemblies.byID.Delete(id)
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		done, total := job.Progress()
		if err := out.progress(assembling{id, done, total}); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-r.Context().Done():
			return nil
		}
	}
}

// assembleStep calls one method of a job.
func (s *server) assembleStep(ctx context.Context, step string, p *params, out *stream) (any, error) {
	found, ok := s.assemblies.byID.Load(p.text("job"))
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
	switch step {
	case "plan":
		result.Round, err = a.job.Plan(ctx)
		entries = result.Round.Files
	case "tree":
		entries, err = a.job.Tree(ctx)
	case "fetch":
		entries, err = a.job.Fetch(ctx)
	default:
		result.Same, err = a.offer(ctx, step, p)
	}
	if errors.Is(err, assemble.ErrUnsuitable) {
		return assembled{Unsuitable: err.Error()}, nil
	}
	if err := sendEntries(out, entries); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, a.judge(err)
	}
	return result, nil
}

// offer runs a step that takes offers. Their files come by the loan.
func (a *assembly) offer(ctx context.Context, step string, p *params) (same []bool, err error) {
	var offers []assemble.Offer
	toRepo := p.flag("to-repo")
	if err := json.Unmarshal([]byte(p.text("offers")), &offers); err != nil || len(offers) > assemble.OffersMax {
		p.refuse("offers", errors.New("not a list of up to 128 files"))
	}
	if step != "keep" && step != "reuse" && step != "into" {
		p.refuse("step", errors.New("use plan, reuse, into, tree, fetch or keep"))
	}
	if p.err != nil {
		return nil, p.err
	}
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
