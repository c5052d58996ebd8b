package keep

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Protocol carries one request from a member to a keeper on each stream. Commits travel by the sync protocol, and
// attachments by the exchange. A frame is an unsigned varint length and that many bytes.
//
//	member  request     frame: kind, document, count, heads
//	keeper  reply       ShowFirst, unless it knows the member and its own grant
//	member  amendments  the first commit
//	keeper  reply       ShowAll, unless it serves neither the creator nor the member
//	member  amendments  the others, parents first
//	keeper  reply       the result
//
//	reply       frame: status; length, card as text; count; for each lacking attachment: status, length, CID
//	amendments  a frame for each, and an empty frame
const Protocol = "/p2pnode/crdt/keeper/1"

// DelegatedProtocol is Protocol for delegated documents. Both have one handler.
const DelegatedProtocol = "/p2pnode/crdt/keeper/2"

// Limits.
const (
	// HeadsMax is the number of commits that a request may name.
	HeadsMax = 1024
	// LacksMax is the number of attachments that a reply may list.
	LacksMax = 4096
	// proofSizeMax bounds all amendments of a request in bytes.
	proofSizeMax = 16 << 20
)

// ErrMalformed means that a peer has broken the protocol.
var ErrMalformed = errors.New("malformed message")

// Kind is the purpose of a request.
type Kind byte

// The kinds of requests.
const (
	Inquire Kind = 1 + iota // would the keeper accept the document? It stores nothing, and replies with its card
	Add                     // Offer, even if the operator has dropped the document
	Offer                   // store the document up to the heads
	Await                   // Offer, and wait a while for its attachments
	Dismiss                 // the amendments remove the keeper
)

// Status is a keeper's answer. A member treats an unknown one as Failed.
type Status byte

// The statuses.
const (
	OK         Status = iota // the heads are on disk
	ShowFirst                // see Protocol
	ShowAll                  // the same
	Pending                  // ask again
	NotKeeper                // the peer keeps no documents
	NotServed                // it serves no proven owner of this one
	NotMember                // the asker has no role
	NotGranted               // the amendments do not make the peer a keeper
	Dropped                  // the operator has dropped the document
	OwnerQuota               // the owner's quota is full
	TotalQuota               // the keeper's quota is full
	Failed                   // the keeper cannot write
)

// Request is a member's first message.
type Request struct {
	Kind  Kind
	Doc   commit.ID
	Heads []commit.ID
}

// Reply is a keeper's message.
type Reply struct {
	Status Status
	Card   string // after Inquire
	Lacks  []Lack // after Await
}

// Conn reads and writes the messages of one stream.
type Conn struct {
	r *bufio.Reader
	w io.Writer
}

// NewConn returns a Conn over a stream.
func NewConn(stream io.ReadWriter) *Conn { return &Conn{bufio.NewReader(stream), stream} }

func (c *Conn) write(frame []byte) error {
	_, err := c.w.Write(pack.AppendSized(nil, frame))
	return err
}

// read returns a frame. Its buffer grows with the bytes that arrive.
func (c *Conn) read(sizeMax int) ([]byte, error) {
	size, err := binary.ReadUvarint(c.r)
	if err != nil {
		return nil, err
	}
	if size > uint64(sizeMax) {
		return nil, fmt.Errorf("read frame of %d bytes: %w", size, ErrMalformed)
	}
	frame, err := io.ReadAll(io.LimitReader(c.r, int64(size)))
	if err == nil && len(frame) < int(size) {
		err = io.ErrUnexpectedEOF
	}
	return frame, err
}

// parse reads a frame and decodes all of it with f.
func (c *Conn) parse(f func(*pack.Reader)) error {
	frame, err := c.read(commit.SizeMax)
	if err != nil {
		return err
	}
	r := pack.NewReader(frame)
	f(r)
	r.End()
	if r.Err() != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, r.Err())
	}
	return nil
}

// WriteRequest sends a request.
func (c *Conn) WriteRequest(q Request) error {
	b := pack.AppendUint(append(pack.AppendUint(nil, int(q.Kind)), q.Doc[:]...), len(q.Heads))
	for _, id := range q.Heads {
		b = append(b, id[:]...)
	}
	return c.write(b)
}

// ReadRequest receives a request.
func (c *Conn) ReadRequest() (q Request, err error) {
	err = c.parse(func(r *pack.Reader) {
		q.Kind = Kind(r.UpTo(int(Dismiss)))
		if q.Kind == 0 {
			r.Fail("request of kind 0")
		}
		copy(q.Doc[:], r.Bytes(len(q.Doc)))
		for range min(r.Count(len(q.Doc)), HeadsMax) {
			var id commit.ID
			copy(id[:], r.Bytes(len(id)))
			q.Heads = append(q.Heads, id)
		}
	})
	return q, err
}

// WriteReply sends a reply, with its first LacksMax attachments.
func (c *Conn) WriteReply(p Reply) error {
	lacks := p.Lacks[:min(len(p.Lacks), LacksMax)]
	b := pack.AppendUint(pack.AppendSized(pack.AppendUint(nil, int(p.Status)), p.Card), len(lacks))
	for _, x := range lacks {
		b = pack.AppendSized(pack.AppendUint(b, int(x.Status)), x.Root.Bytes())
	}
	return c.write(b)
}

// ReadReply receives a reply.
func (c *Conn) ReadReply() (p Reply, err error) {
	err = c.parse(func(r *pack.Reader) {
		status := func() Status { return Status(min(r.UpTo(255), int(Failed))) }
		p.Status, p.Card = status(), string(r.Sized())
		for range min(r.Count(2), LacksMax) {
			s := status()
			root, err := cid.Cast(r.Sized())
			if err != nil {
				r.Fail("attachment: %v", err)
				return
			}
			p.Lacks = append(p.Lacks, Lack{root, s})
		}
	})
	return p, err
}

// WriteAmendments sends amendments.
func (c *Conn) WriteAmendments(list []block.Block) error {
	var b []byte
	for _, a := range list {
		b = pack.AppendSized(b, a.RawData())
	}
	_, err := c.w.Write(append(b, 0))
	return err
}

// ReadAmendments receives up to countMax commits. It verifies only that they can be decoded.
func (c *Conn) ReadAmendments(countMax int) (list []block.Block, err error) {
	for left := proofSizeMax; ; {
		frame, err := c.read(min(left, commit.SizeMax))
		if err != nil || len(frame) == 0 {
			return list, err
		}
		b, err := commit.Block(frame)
		if err == nil {
			_, _, err = commit.Decode(b)
		}
		if err != nil || len(list) == countMax {
			return nil, fmt.Errorf("read amendment %d: %w", len(list), errors.Join(ErrMalformed, err))
		}
		list, left = append(list, b), left-len(frame)
	}
}
