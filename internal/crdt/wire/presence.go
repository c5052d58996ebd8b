package wire

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// The frame of type 2 in a feed:
//
//	presence  topic (32), and a record; without one it asks for the receiver's records
//	record    device (32), sequence number, digest of the readers (16), signature (64), age in milliseconds, body
//	body      0 and the SHA-256 of the sessions, once they have lapsed; or 1 and the sessions
//	sessions  count, up to SessionsMax; for each, sorted by name: size, name in UTF-8; life in milliseconds; size, state
//
// The device signs presencePurpose, the topic, the sequence number (8, big-endian), the digest and the SHA-256 of the
// sessions. Each sender sets the age, so no two clocks are ever compared.
const (
	// PresenceLife is the longest life of a session.
	PresenceLife = 12 * time.Second
	// SessionsMax is the number of sessions in a record.
	SessionsMax = 16
	// SessionNameSizeMax is the size of a session's name in bytes.
	SessionNameSizeMax = 64
	// StateSizeMax is the size of a session's state in bytes.
	StateSizeMax = 4 << 10
	// StatesSizeMax is the size of all states of a record in bytes. It keeps the record within FrameSizeMax.
	StatesSizeMax = 14 << 10

	presencePurpose = "p2pnode/crdt/presence/2\x00"
)

// Session is the state of one window or tab of a device.
type Session struct {
	Name  string
	Life  time.Duration // from the signing of the record
	State []byte
}

// Presence is a device's signed record of all its sessions in a document. With a zero Seq it is a request for records.
type Presence struct {
	Topic     [32]byte
	Device    commit.Author
	Seq       uint64 // a higher one replaces the record
	Readers   Digest // of the members with a key, as the device knows them
	Signature commit.Signature
	Age       time.Duration // not signed; up to PresenceLife
	Sum       [32]byte      // of the sessions
	Lapsed    bool          // the sessions are left out
	Sessions  []Session
}

// Sign sets the device, the sum and the signature.
func (p *Presence) Sign(key ed25519.PrivateKey) {
	p.Device, p.Sum = commit.AuthorOf(key), sha256.Sum256(appendSessions(nil, p.Sessions))
	p.Signature = commit.Signature(ed25519.Sign(key, p.signed()))
}

// Verify reports whether the device has signed the record.
func (p *Presence) Verify() bool { return ed25519.Verify(p.Device[:], p.signed(), p.Signature[:]) }

func (p *Presence) signed() []byte {
	return slices.Concat([]byte(presencePurpose), p.Topic[:], binary.BigEndian.AppendUint64(nil, p.Seq), p.Readers[:], p.Sum[:])
}

// Frame returns the record as a frame of a feed. It must be within the limits.
func (p *Presence) Frame() []byte {
	b := slices.Clone(p.Topic[:])
	if p.Seq > 0 {
		b = binary.AppendUvarint(append(b, p.Device[:]...), p.Seq)
		b = binary.AppendUvarint(append(append(b, p.Readers[:]...), p.Signature[:]...), uint64(p.Age.Milliseconds()))
		if p.Lapsed {
			b = append(append(b, 0), p.Sum[:]...)
		} else {
			b = appendSessions(append(b, 1), p.Sessions)
		}
	}
	return pack.AppendSized([]byte{presenceFrame}, b)
}

func appendSessions(b []byte, sessions []Session) []byte {
	b = binary.AppendUvarint(b, uint64(len(sessions)))
	for _, s := range sessions {
		b = pack.AppendSized(binary.AppendUvarint(pack.AppendSized(b, []byte(s.Name)), uint64(s.Life.Milliseconds())), s.State)
	}
	return b
}

func decodePresence(data []byte) (x Presence, err error) {
	p := newParser(data)
	p.Copy(x.Topic[:])
	if p.Len() > 0 {
		p.Copy(x.Device[:])
		x.Seq, x.Readers = p.MinimalUvarint(), p.digest()
		p.Copy(x.Signature[:])
		x.Age = p.life()
		switch body := p.Byte(); {
		case x.Seq == 0 || body > 1:
			p.Fail(ErrMalformed)
		case body == 0:
			x.Lapsed = true
			p.Copy(x.Sum[:])
		default:
			x.Sum = sha256.Sum256(p.Peek())
			x.Sessions = p.sessions()
		}
	}
	return finish(p, "presence", x)
}

func (p *parser) life() time.Duration {
	return time.Duration(p.upTo(int(PresenceLife/time.Millisecond))) * time.Millisecond
}

func (p *parser) sessions() (list []Session) {
	room := StatesSizeMax
	for i := range p.upTo(SessionsMax) {
		s := Session{Name: string(p.Bytes(p.upTo(SessionNameSizeMax))), Life: p.life(), State: p.Bytes(p.upTo(min(room, StateSizeMax)))}
		p.Require(utf8.ValidString(s.Name) && (i == 0 || s.Name > list[i-1].Name))
		list, room = append(list, s), room-len(s.State)
	}
	return list
}
