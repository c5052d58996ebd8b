package wire

import (
	"encoding/binary"

	"github.com/p2pnode/p2pnode/internal/crdt/reconcile"
)

// The kinds of answers to a range.
const (
	listKind  = 1
	partsKind = 2
)

// AnswersSizeMax is the longest answer to a survey in bytes, but for the status.
const AnswersSizeMax = reconcile.RangesMax * (1 + binary.MaxVarintLen16 + max(
	reconcile.ListMax*8, reconcile.PartsMax*(binary.MaxVarintLen64+8+len(reconcile.Print{}))))

func appendPoint(b []byte, p reconcile.Point) []byte {
	return binary.BigEndian.AppendUint64(binary.AppendUvarint(b, p.Gen), p.Prefix)
}

func appendRanges(b []byte, ranges []reconcile.Range) []byte {
	b = binary.AppendUvarint(b, uint64(len(ranges)))
	for _, r := range ranges {
		b = appendPoint(appendPoint(b, r.From), r.To)
	}
	return b
}

// AppendAnswer appends the answer to a range. It must be within the limits.
func AppendAnswer(b []byte, a reconcile.Answer) []byte {
	if len(a.Parts) == 0 {
		b = append(b, listKind)
		b = binary.AppendUvarint(b, uint64(len(a.Prefixes)))
		for _, p := range a.Prefixes {
			b = binary.BigEndian.AppendUint64(b, p)
		}
		return b
	}
	b = append(b, partsKind)
	b = binary.AppendUvarint(b, uint64(len(a.Parts)))
	for _, p := range a.Parts {
		b = append(appendPoint(b, p.To), p.Print[:]...)
	}
	return b
}

// DecodeAnswers reads the answers to n ranges.
func DecodeAnswers(data []byte, n int) ([]reconcile.Answer, error) {
	p := newParser(data)
	var answers []reconcile.Answer
	for range n {
		a := p.answer()
		if p.Err() != nil {
			break
		}
		answers = append(answers, a)
	}
	return finish(p, "reconciliation answers", answers)
}

func (p *parser) answer() (a reconcile.Answer) {
	switch p.Byte() {
	case listKind:
		for range p.upTo(reconcile.ListMax) {
			a.Prefixes = append(a.Prefixes, p.prefix())
		}
	case partsKind:
		n := p.upTo(reconcile.PartsMax)
		p.Require(n > 0)
		for range n {
			part := reconcile.Part{To: p.point()}
			p.Copy(part.Print[:])
			a.Parts = append(a.Parts, part)
		}
	default:
		p.Fail(ErrMalformed)
	}
	return a
}

// ranges reads the ranges of a survey. They must be sorted and disjoint, so that a request cannot make the server hash
// the same commits twice.
func (p *parser) ranges() (list []reconcile.Range) {
	var end reconcile.Point
	for range p.upTo(reconcile.RangesMax) {
		r := reconcile.Range{From: p.point(), To: p.point()}
		p.Require(r.From.Compare(end) >= 0 && r.From.Compare(r.To) < 0)
		if p.Err() != nil {
			return nil
		}
		end = r.To
		list = append(list, r)
	}
	return list
}

func (p *parser) point() reconcile.Point {
	return reconcile.Point{Gen: p.MinimalUvarint(), Prefix: p.prefix()}
}

func (p *parser) prefix() uint64 {
	if b := p.Bytes(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}
