package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// releases are the commits of this project from which the tar, the disk image and the source tree are made.
var releases = [2]string{"6fb56b76", "aaf81967"}

// A pair is two versions of a file or folder.
type pair struct {
	name  string
	crowd bool // it also goes to eight receivers
	paths [2]string
	write func(ctx context.Context, p pair) error // makes the paths; nil if they exist
	seed  uint64
}

// pairs returns the generated pairs, and then those of the flag -pair.
func (v *versus) pairs() []pair {
	pairs := []pair{
		{name: "csv", write: writeTables},
		{name: "sqlite", write: writeDatabases, crowd: true},
		{name: "model", write: writeModels, crowd: true},
		{name: "tar", write: writeTars, crowd: true},
		{name: "ext4", write: writeImages},
		{name: "tree", write: writeTrees},
	}
	for _, paths := range v.named {
		p := pair{name: filepath.Base(paths[1]), paths: paths}
		if info, err := os.Stat(paths[1]); err == nil && info.IsDir() {
			p.write = func(_ context.Context, p pair) error {
				return errors.Join(os.CopyFS(p.paths[0], os.DirFS(paths[0])), os.CopyFS(p.paths[1], os.DirFS(paths[1])), setTimes(p))
			}
		}
		pairs = append(pairs, p)
	}
	return pairs
}

// addPair reads a value of the flag -pair.
func (v *versus) addPair(value string) error {
	older, newer, ok := strings.Cut(value, ",")
	if !ok {
		return errors.New("two paths are needed, as in OLD,NEW")
	}

	paths := [2]string{older, newer}
	for i, path := range paths {
		abs, err := filepath.Abs(path)
		if _, missing := os.Stat(path); err != nil || missing != nil {
			return errors.Join(err, missing)
		}
		paths[i] = abs
	}
	v.named = append(v.named, paths)
	return nil
}

// order returns the fields of a row in a shop's table.
func order(random *rand.Rand, n int) []any {
	cities := []string{"Lisbon", "Porto", "Berlin", "Hamburg", "Paris", "Lyon", "Madrid", "Oslo", "Vienna", "Prague"}
	status := "paid"
	if percent := random.IntN(100); percent < 3 {
		status = "refunded"
	} else if percent < 10 {
		status = "pending"
	}
	amount := 30 * (random.ExpFloat64() + random.ExpFloat64())
	return []any{n, 1700000000 + 3*n, random.IntN(200_000), cities[random.IntN(len(cities))], amount, status, random.IntN(50_000)}
}

// writeTables writes a CSV of a million rows. The second version lacks 100 of them, and has 1 % more at its end.
func writeTables(_ context.Context, p pair) error {
	const rows = 1_000_000
	random := rand.New(rand.NewPCG(p.seed, 1))
	deleted := random.Perm(rows)[:100]

	var older, newer []byte
	for n := range rows + rows/100 {
		row := fmt.Appendf(nil, "%d,%d,%d,%s,%.2f,%s,SKU-%d\n", order(random, n)...)
		if n < rows {
			older = append(older, row...)
		}
		if !slices.Contains(deleted, n) {
			newer = append(newer, row...)
		}
	}
	return errors.Join(os.WriteFile(p.paths[0], older, 0o644), os.WriteFile(p.paths[1], newer, 0o644))
}

// writeDatabases writes a table with an index. The second version has 1,000 more rows, and 100 changed ones.
func writeDatabases(ctx context.Context, p pair) error {
	const rows = 800_000
	random := rand.New(rand.NewPCG(p.seed, 2))
	inserts := func(from, count int) (sql []byte) {
		for n := range count {
			sql = fmt.Appendf(sql, "insert into orders values(%d,%d,%d,'%s',%.2f,'%s','SKU-%d');\n", order(random, from+n)...)
		}
		return sql
	}
	commit := func(path string, sql []byte) error {
		script := bytes.NewReader(fmt.Appendf(nil, "begin;\n%scommit;\n", sql))
		_, err := process.Run(ctx, process.Command{Path: "sqlite3", Args: []string{"-bail", path}, Stdin: script})
		return err
	}

	const table = "create table orders(id integer primary key, time, user, city, amount, status, sku);\n%screate index by_user on orders(user);\n"
	if err := commit(p.paths[0], fmt.Appendf(nil, table, inserts(0, rows))); err != nil {
		return err
	}

	changes := inserts(rows, 1000)
	for _, id := range random.Perm(rows)[:100] {
		changes = fmt.Appendf(changes, "update orders set status = 'refunded' where id = %d;\n", id)
	}
	if err := tool(ctx, "cp", p.paths[0], p.paths[1]); err != nil {
		return err
	}
	return commit(p.paths[1], changes)
}

// writeModels writes random weights. In the second version a tenth of the tensors is replaced, and the header and the
// first tensor have grown.
func writeModels(_ context.Context, p pair) error {
	const count, size = 50, 1152 << 10
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], p.seed)
	source := rand.NewChaCha8(seed)
	weights := func(size int) []byte {
		b := make([]byte, size)
		source.Read(b)
		return b
	}
	tensors := make([][]byte, count)
	write := func(path string, step int) error {
		header := fmt.Appendf(nil, `{"step": %d, "sizes": [%d%s]}`, step, len(tensors[0]), strings.Repeat(fmt.Sprint(", ", size), count-1))
		length := binary.LittleEndian.AppendUint64(nil, uint64(len(header)))
		return os.WriteFile(path, slices.Concat(length, header, slices.Concat(tensors...)), 0o644)
	}

	for i := range tensors {
		tensors[i] = weights(size)
	}
	if err := write(p.paths[0], 10); err != nil {
		return err
	}

	tensors[0] = append(tensors[0], weights(12<<10)...)
	for _, i := range rand.New(source).Perm(count - 1)[:count/10] {
		tensors[1+i] = weights(size)
	}
	return write(p.paths[1], 100)
}

// writeTrees checks out the two releases.
func writeTrees(ctx context.Context, p pair) error {
	for i, commit := range releases {
		archive := p.paths[i] + ".tar"
		top, err := process.Run(ctx, process.Command{Path: "git", Args: []string{"rev-parse", "--show-toplevel"}})
		if err != nil {
			return err
		}
		if err := tool(ctx, "git", "-C", strings.TrimSpace(top), "archive", "-o", archive, commit); err != nil {
			return err
		}
		if err := errors.Join(os.Mkdir(p.paths[i], 0o755), tool(ctx, "tar", "-xf", archive, "-C", p.paths[i])); err != nil {
			return err
		}
	}
	return setTimes(p)
}

// setTimes gives a file of the second folder a later time only if it has changed, so that rsync skips the others.
func setTimes(p pair) error {
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var failed error
	for _, root := range p.paths {
		failed = errors.Join(failed, eachName(root, func(name string) error {
			at := first
			if sameTree(filepath.Join(root, name), filepath.Join(p.paths[0], name)) != nil {
				at = first.Add(time.Hour)
			}
			return os.Chtimes(filepath.Join(root, name), at, at)
		}))
	}
	return failed
}

// eachName calls f with the path from root of each regular file.
func eachName(root string, f func(name string) error) error {
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		return f(strings.TrimPrefix(path, root))
	})
}

// pack makes one file of each release.
func pack(ctx context.Context, p pair, f func(tree, file string) error) error {
	trees := pair{paths: [2]string{p.paths[0] + ".tree", p.paths[1] + ".tree"}}
	if err := writeTrees(ctx, trees); err != nil {
		return err
	}
	return errors.Join(f(trees.paths[0], p.paths[0]), f(trees.paths[1], p.paths[1]))
}

func writeTars(ctx context.Context, p pair) error {
	return pack(ctx, p, func(tree, file string) error {
		return tool(ctx, "tar", "-c", "--sort=name", "--mtime=@0", "-f", file, "-C", tree, ".")
	})
}

func writeImages(ctx context.Context, p pair) error {
	return pack(ctx, p, func(tree, file string) error {
		return tool(ctx, "mke2fs", "-q", "-t", "ext4", "-b", "4096", "-d", tree, file, "48M")
	})
}
