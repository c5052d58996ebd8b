package batch

import (
	"filippo.io/edwards25519"
	"filippo.io/edwards25519/field"
)

// sum is a point in extended coordinates. Package edwards25519 exports no addition of a precomputed point, which saves
// two of nine multiplications.
type sum struct{ x, y, z, t field.Element }

func identity() (s sum) {
	s.y.One()
	s.z.One()
	return s
}

// addend is a point (x, y) as y+x, y-x and 2dxy.
type addend struct{ plus, minus, product field.Element }

// add adds q, or subtracts it. The formula is that of RFC 8032, section 5.1.4, with Z2 = 1. It is complete: it holds
// for equal points and for those of small order.
func (s *sum) add(q *addend, subtract bool) {
	var a, b, c, d, e, f, g, h field.Element
	plus, minus, dLessC, dAndC := &q.plus, &q.minus, &f, &g
	if subtract {
		plus, minus, dLessC, dAndC = minus, plus, dAndC, dLessC
	}
	a.Multiply(a.Subtract(&s.y, &s.x), minus)
	b.Multiply(b.Add(&s.y, &s.x), plus)
	c.Multiply(&s.t, &q.product)
	d.Add(&s.z, &s.z)
	e.Subtract(&b, &a)
	dLessC.Subtract(&d, &c)
	dAndC.Add(&d, &c)
	h.Add(&b, &a)
	s.x.Multiply(&e, &f)
	s.y.Multiply(&g, &h)
	s.t.Multiply(&e, &h)
	s.z.Multiply(&f, &g)
}

// twiceD returns twice the curve's constant, -121665/121666.
func twiceD() *field.Element {
	one := new(field.Element).One()
	d := new(field.Element).Mult32(one, 121666)
	return d.Negate(d.Mult32(d.Invert(d), 2*121665))
}

// prepare makes an addend of each point.
func prepare(addends []addend, points []edwards25519.Point, twiceD *field.Element) {
	invertEach(len(points), func(i int) field.Element {
		_, _, z, _ := points[i].ExtendedCoordinates()
		return *z
	}, func(i int, inverse field.Element) {
		x, y, _, _ := points[i].ExtendedCoordinates()
		x.Multiply(x, &inverse)
		y.Multiply(y, &inverse)
		q := &addends[i]
		q.plus.Add(y, x)
		q.minus.Subtract(y, x)
		q.product.Multiply(q.product.Multiply(x, y), twiceD)
	})
}

// encode returns the canonical encoding of each point.
func encode(sums []sum) [][32]byte {
	encoded := make([][32]byte, len(sums))
	invertEach(len(sums), func(i int) field.Element { return sums[i].z }, func(i int, inverse field.Element) {
		var x, y field.Element
		copy(encoded[i][:], y.Multiply(&sums[i].y, &inverse).Bytes())
		encoded[i][31] |= byte(x.Multiply(&sums[i].x, &inverse).IsNegative() << 7)
	})
	return encoded
}

// invertEach yields the inverses of n elements for the cost of one (Montgomery's trick). None may be zero, and no
// point's Z is.
func invertEach(n int, element func(int) field.Element, yield func(int, field.Element)) {
	if n == 0 {
		return
	}
	before := make([]field.Element, n) // the product of the earlier elements
	product := new(field.Element).One()
	for i := range n {
		z := element(i)
		before[i].Set(product)
		product.Multiply(product, &z)
	}
	inverse := product.Invert(product)
	for i := n - 1; i >= 0; i-- {
		z := element(i)
		yield(i, *before[i].Multiply(&before[i], inverse))
		inverse.Multiply(inverse, &z)
	}
}
