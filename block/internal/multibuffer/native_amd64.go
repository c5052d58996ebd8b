//go:build gc && !noasm && !appengine && !purego

package multibuffer

import (
	"crypto/sha256"
	_ "unsafe" // for go:linkname

	"github.com/klauspost/cpuid/v2"
	_ "github.com/minio/sha256-simd" // defines blockAvx512
)

// Native returns the AVX-512 kernel, or nil if the CPU cannot run it or has SHA instructions.
func Native() Kernel {
	if cpuid.CPU.Has(cpuid.SHA) {
		return nil
	}
	return avx512Kernel()
}

// avx512Kernel returns nil unless both the CPU and the operating system support AVX-512.
func avx512Kernel() Kernel {
	if !cpuid.CPU.Supports(cpuid.AVX512F, cpuid.AVX512DQ, cpuid.AVX512BW, cpuid.AVX512VL) {
		return nil
	}
	return compress
}

func compress(state *State, inputs [Count][]byte) {
	var masks [stepMax / sha256.BlockSize]uint64 // for each block, the slots that take part
	used := masks[:len(inputs[0])/sha256.BlockSize]
	for i := range used {
		used[i] = 1<<Count - 1
	}
	blockAvx512(state, inputs, used)
}

// blockAvx512 is the function behind the library's Avx512Server. The server itself does not suit a
// daemon: its goroutine cannot be stopped and polls a 1 µs timer while idle, it uses one core, and
// it runs with whichever slots happen to be filled when that timer fires.
//
//go:linkname blockAvx512 github.com/minio/sha256-simd.blockAvx512
//go:noescape
func blockAvx512(digests *State, inputs [Count][]byte, masks []uint64) [Count]Digest
