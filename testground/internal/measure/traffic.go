package measure

import "strings"

// Bytes counts the bytes that were sent and received.
type Bytes struct {
	Out int64 `json:"out_bytes"`
	In  int64 `json:"in_bytes"`
	// Writes counts the writes to streams. It equals the number of messages for software that writes each message in one
	// call, as libp2p's does with short ones.
	Writes int64 `json:"writes,omitempty"`
}

// Plus returns the sum of two counts.
func (b Bytes) Plus(c Bytes) Bytes { return Bytes{b.Out + c.Out, b.In + c.In, b.Writes + c.Writes} }

// Traffic is the bytes of one peer or of several, over all their starts.
type Traffic struct {
	// Link is what has crossed the links, with packet headers and retransmissions.
	Link Bytes `json:"link"`
	// Protocols is what was written to streams and read from them.
	Protocols map[string]Bytes `json:"protocols,omitempty"`
}

// Totals is the traffic of a run.
type Totals struct {
	Traffic           // of all peers
	Peers   []Traffic `json:"peers"` // by their numbers
	// Omits names what the bytes leave out.
	Omits []string `json:"omits,omitempty"`
	// Uncounted lists the protocols whose messages Run.Messages leaves out.
	Uncounted []string `json:"uncounted_messages,omitempty"`
}

// Sum adds up the traffic of peers.
func Sum(peers []Traffic) Totals {
	t := Totals{Traffic: Traffic{Protocols: make(map[string]Bytes)}, Peers: peers}
	for _, p := range peers {
		t.Link = t.Link.Plus(p.Link)
		for name, b := range p.Protocols {
			t.Protocols[name] = t.Protocols[name].Plus(b)
		}
	}
	return t
}

// BytesNote says what the totals of bytes leave out, or is "".
func (t Totals) BytesNote() string { return omission("The bytes", t.Omits, "; ") }

// MessagesNote says what the counts of messages leave out, or is "".
func (t Totals) MessagesNote() string { return omission("The counts of messages", t.Uncounted, ", ") }

func omission(subject string, list []string, separator string) string {
	if len(list) == 0 {
		return ""
	}
	return subject + " omit " + strings.Join(list, separator) + "."
}
