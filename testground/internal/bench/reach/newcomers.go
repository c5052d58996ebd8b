package reach

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// Newcomers are two users with empty home folders and no daemon. One types share --internet, and the
// other get with the first ticket, as soon as it is printed. They meet in the bench's Internet.
type Newcomers struct {
	Sharer, Receiver Home
	Load             Load // File or DocOpen
	Size             int  // bytes
}

const (
	ticketMax   = 30 * time.Second
	newcomerMax = 2 * time.Minute
	toldMax     = 20 * time.Second // for the sharer to explain a failure, after the receiver has
	// firstBytes is the traffic on the receiver's line that counts as the start of the content. It is more than
	// contacting the public peers takes.
	firstBytes = 200_000
	firstPoll  = 50 * time.Millisecond
	ticketMin  = 60 // characters; longer than an ID or a CID
)

// Run reports the times to the ticket, the first byte and the end. A failed transfer is a result, not an error.
func (n Newcomers) Run(ctx context.Context, b Bench) (r Result, err error) {
	net := b.Internet
	hosts := <-net.free
	defer func() { net.free <- hosts }()
	dir, err := os.MkdirTemp(b.Dir, "")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	sharer, err := net.moveIn(b.Binaries[StandIn], hosts[0], n.Sharer, filepath.Join(dir, "a"))
	if err != nil {
		return r, err
	}
	receiver, err := net.moveIn(b.Binaries[StandIn], hosts[1], n.Receiver, filepath.Join(dir, "b"))
	if err != nil {
		return r, err
	}

	var sum []byte
	share := []string{"share", "--internet", fileName}
	if n.Load == File {
		sum, err = write(sharer.file(), n.Size)
	} else if _, err = sharer.Command(ctx, "init"); err == nil {
		share, err = []string{"doc", "share", "--internet", docName}, writeDoc(ctx, sharer, n.Size)
	}
	if err != nil {
		return r, err
	}

	began, sent := time.Now(), net.sent()
	sharing, err := sharer.start(ctx, share...)
	if err != nil {
		return r, err
	}
	defer sharing.Kill()

	// From here on, a failure belongs to the result.
	ticket, failure := awaitWord(ctx, sharing, ticketMin, ticketMax)
	r.Ticket = time.Since(began).Seconds()
	if failure == nil {
		failure = n.receive(ctx, &r, receiver, ticket, sum)
		if failure != nil {
			r.Told = explanation(ctx, sharing)
		}
	}
	if failure != nil {
		r.Failure = reason(failure)
	}

	r.Carried, r.Late = net.sent()-sent, net.lab.Lateness().Mean().Seconds()
	r.Log += "\nsharer:\n" + sharing.Tail()
	return r, ctx.Err()
}

// receive types the receiver's command, and checks what arrives.
func (n Newcomers) receive(ctx context.Context, r *Result, u user, ticket string, sum []byte) error {
	ctx, cancel := context.WithTimeoutCause(ctx, newcomerMax, fmt.Errorf("not complete after %s", newcomerMax))
	defer cancel()
	args := []string{"get", ticket}
	if n.Load != File {
		args = []string{"doc", "open", ticket}
	}

	began, mark := time.Now(), u.host.Traffic().BytesIn
	p, err := u.start(ctx, args...)
	if err != nil {
		return err
	}
	defer func() { p.Kill(); r.Log = "receiver:\n" + p.Tail() }()

	var id string
	done := make(chan error, 1)
	go func() {
		var err error
		if n.Load != File {
			id, err = awaitWord(ctx, p, idMin, newcomerMax)
		}
		if err == nil {
			err = p.Wait() // it holds the repo until it ends
		}
		done <- err
	}()

	// Poll for the first byte until the command ends. Its success, the file's existence or enough traffic each prove
	// that one has arrived, so r.First is an upper bound.
	for ended := false; !ended; {
		select {
		case err = <-done:
			ended = true
		case <-time.After(firstPoll):
		}
		r.Took = time.Since(began).Seconds()
		_, missing := os.Stat(u.file())
		done := ended && err == nil
		if r.First == 0 && (done || missing == nil || u.host.Traffic().BytesIn-mark > firstBytes) {
			r.First = r.Took
		}
	}

	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return err
	case n.Load == File:
		return check(u.file(), sum)
	}
	return checkDoc(ctx, u, id, n.Size)
}

const idMin = 40 // characters of a document's ID, at least

// awaitWord returns the first line that is a single word of at least least characters: a ticket or an ID.
func awaitWord(ctx context.Context, p *process.Process, least int, patience time.Duration) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("no result after %s", patience))
	defer cancel()
	return p.Await(ctx, func(line string) bool { return len(line) >= least && !strings.Contains(line, " ") })
}

// explanation returns the sharer's line about a receiver that found no direct path, or nothing.
func explanation(ctx context.Context, sharing *process.Process) string {
	ctx, cancel := context.WithTimeout(ctx, toldMax)
	defer cancel()
	old := sharing.Tail() // share's note on where the ticket works is no explanation
	_, after, _ := strings.Cut(old, "serving until")
	line, _ := sharing.Await(ctx, func(line string) bool {
		fresh := strings.Contains(after, line) || !strings.Contains(old, line)
		return fresh && Explains(line)
	})
	return line
}

// Explains reports whether a message names the routers or hole punching as the cause of a failure.
func Explains(message string) bool {
	return strings.Contains(message, "NAT") || strings.Contains(message, "router") || strings.Contains(message, "direct connection") ||
		strings.Contains(message, "hole punching failed")
}
