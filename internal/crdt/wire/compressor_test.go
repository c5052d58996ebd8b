package wire

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

func TestOnlyLargeBundlesNeedAnEncoder(t *testing.T) {
	for _, size := range []int{1, 32, rawMax, rawMax + 1, 3 * rawMax} {
		var frame bytes.Buffer
		c, want := compressor{w: &frame}, bytes.Repeat([]byte("abcdefg"), size)[:size]
		if err := errors.Join(c.write(want[:size/2]), c.write(want[size/2:]), c.close()); err != nil {
			t.Fatal(err)
		}
		r := NewBundleReader(&frame)
		if got, err := io.ReadAll(r.r); err != nil || !bytes.Equal(got, want) || (c.z != nil) != (size > rawMax) {
			t.Errorf("%d bytes, encoder %t: read %d, %v", size, c.z != nil, len(got), err)
		}
		r.Close()
	}
}
