package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/control/internal/fdpass"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// Assemble calls f with a job that writes the content of r into files which f passes to it. It serves the command
// line, and the job's methods are not part of the promised API. progress gets the bytes that are done, and an
// estimate of all. A non-empty id lets Watch follow the fetch. If the daemon restarts, f is called again.
func (c *Client) Assemble(ctx context.Context, r Ref, id string, progress func(done, total int64), f func(assemble.Node) error) error {
	q := r.query()
	q.Set("id", id)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	j := &remoteJob{c: c}
	t := c.transferOf(ctx, http.MethodPost, routeAssemble, q)
	if t == nil {
		t = &transfer{c: c, query: q}
	}
	t.open = func(ctx context.Context) (*http.Response, error) { return j.open(ctx, t.query) }
	resp, err := t.send(ctx)
	if errors.Is(err, fdpass.ErrUnsupported) || errors.Is(err, errNoRoute) {
		return fmt.Errorf("%w: the daemon is older than this command, or cannot receive open files", assemble.ErrUnsuitable)
	}
	for err == nil {
		if err = j.run(ctx, resp, progress, f); !t.lostDaemon(err) || t.patience.Limit <= 0 {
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
}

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
	if j.id, ok = <-opened; !ok {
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
	if err != nil && Explain(err).Code == CodeUsage {
		err = fmt.Errorf("%w: the daemon is older than this command", assemble.ErrUnsuitable)
	}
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
