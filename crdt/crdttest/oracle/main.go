// Command oracle plays seeded histories through the exported API of package crdt, and prints a digest of all results
// for each seed. Two versions of that package behave alike if they print the same. run.sh builds and compares them.
package main

import (
	"bufio"
	cryptorand "crypto/rand"
	"flag"
	"fmt"
	"hash/crc64"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
)

func main() {
	first := flag.Uint64("first", 0, "the first seed")
	count := flag.Uint64("n", 1000, "the number of histories")
	verbose := flag.Bool("v", false, "print every result instead of a digest")
	flag.Parse()
	debug.SetGCPercent(2000)

	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	table := crc64.MakeTable(crc64.ECMA)
	members := newMembers()
	seen := make(map[string]int)
	for seed := *first; seed < *first+*count; seed++ {
		digest := crc64.New(table)
		w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), out: digest, seen: seen, members: members}
		if *verbose {
			w.out = io.MultiWriter(digest, out)
		}
		cryptorand.Reader = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)})
		w.play(seed)
		fmt.Fprintf(out, "%d %x\n", seed, digest.Sum64())
	}
	for _, event := range slices.Sorted(maps.Keys(seen)) {
		fmt.Fprintf(os.Stderr, "%s=%d ", event, seen[event])
	}
	fmt.Fprintln(os.Stderr)
}
