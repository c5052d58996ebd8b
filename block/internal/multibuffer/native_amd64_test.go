//go:build gc && !noasm && !appengine && !purego

package multibuffer

import (
	"runtime/debug"
	"testing"
	_ "unsafe" // for go:linkname
)

func TestAVX512(t *testing.T) {
	k := avx512Kernel()
	if k == nil {
		t.Skip("the CPU has no AVX-512")
	}
	if !isCorrect(k) {
		t.Fatal("the kernel fails the self-test")
	}
	checkLengths(t, k)
}

//go:linkname getDigest github.com/minio/sha256-simd.getDigest
func getDigest(slot int, state []byte) Digest

// TestStateLayout runs on any CPU: the library reads a digest from the same bytes of a State.
func TestStateLayout(t *testing.T) {
	s := State(random(len(State{}), 1))
	for slot := range Count {
		if got, want := digestOf(&s, slot), getDigest(slot, s[:]); got != want {
			t.Errorf("slot %d: digest %x, the library reads %x", slot, got, want)
		}
	}
}

// TestLibraryVersion guards the declaration of blockAvx512, which no compiler checks.
func TestLibraryVersion(t *testing.T) {
	info, _ := debug.ReadBuildInfo()
	for _, m := range info.Deps {
		if m.Path == "github.com/minio/sha256-simd" && m.Version != "v1.0.1" {
			t.Errorf("%s is at %s: compare its blockAvx512 with the declaration here, then update this test", m.Path, m.Version)
		}
	}
}

func BenchmarkAVX512(b *testing.B) {
	k := avx512Kernel()
	if k == nil {
		b.Skip("the CPU has no AVX-512")
	}
	benchmark(b, k)
}
