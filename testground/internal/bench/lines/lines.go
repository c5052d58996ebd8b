// Package lines draws the cells of a matrix of bad lines: slow, long, lopsided or interrupted ones, each with a download.
// It also sets the bars that a download must meet beside plain TCP. The benchmark "versus -run lines" runs the cells on
// real sockets beside curl, and this package's test runs a sample of them in virtual time.
//
// Invariant: a seed alone decides its cell, and the bytes of its files.
package lines

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"testing/fstest"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// Load is the kind of content that a cell downloads.
type Load string

// The loads.
const (
	OneFile      Load = "one file"
	SmallFiles   Load = "small files"
	DeepFolder   Load = "a deep folder"
	TenDownloads Load = "ten downloads"
)

// Command is the receiver's command.
type Command string

// The commands.
const (
	Get    Command = "get"
	Cat    Command = "cat"
	Follow Command = "follow"
)

// Outages interrupt a line again and again. The zero value never does.
type Outages struct{ Up, Down time.Duration }

// Run takes a line down and up again until ctx ends, and leaves it up.
func (o Outages) Run(ctx context.Context, setDown func(bool)) {
	for o.Down > 0 && backoff.Sleep(ctx, o.Up) {
		setDown(true)
		backoff.Sleep(ctx, o.Down)
		setDown(false)
	}
}

// Cell is a line and a download over it.
type Cell struct {
	Seed       int
	Rate, Back int // bits/s to the receiver, and from it
	RTT, Queue time.Duration
	Outages    Outages
	NoUDP      bool
	Private    bool // the hosts' addresses
	Load       Load
	Command    Command
	Size       int // bytes of all files
}

const (
	rateMin = 64e3 // bits/s
	// thinShare is how many times slower a thin way back is. TCP's acknowledgements alone need a sixtieth.
	thinShare = 50
	// sizeMax and filesMax keep a cell's CPU time small, so that several can run at once.
	sizeMax  = 16 << 20
	filesMax = 400
	// smallSize is the bytes of a file in a folder, unless that would exceed filesMax.
	smallSize   = 4000
	folderDepth = 12
)

// Draw returns the cell of a seed.
func Draw(seed int) Cell {
	const ms, s = time.Millisecond, time.Second
	r := rand.New(rand.NewPCG(uint64(seed), 1))
	c := Cell{
		Seed:    seed,
		Rate:    pick[int](r, rateMin, 128e3, 256e3, 512e3, 1e6, 4e6, 10e6, 100e6),
		RTT:     pick(r, 10*ms, 50*ms, 100*ms, 300*ms, 600*ms, 1500*ms, 3*s),
		Queue:   pick(r, 20*ms, 200*ms, s, 5*s),
		NoUDP:   pick(r, false, true),
		Private: pick(r, false, true),
		Load:    pick(r, OneFile, OneFile, SmallFiles, DeepFolder, TenDownloads),
	}
	share := pick(r, 1, 1, thinShare)
	c.Command = pick(r, Get, Cat)
	if c.Command == Cat && c.IsFolder() {
		c.Command = Follow
	}

	// The content fills the line for some seconds. Where there are outages, it should meet one.
	seconds := pick(r, 10, 20, 40)
	if r.IntN(4) == 0 {
		c.Outages = pick(r, Outages{8 * s, 3 * s}, Outages{20 * s, 12 * s}, Outages{30 * s, 45 * s})
		seconds = 35
		c.Rate = min(c.Rate, 4e6) // a faster line carries sizeMax too soon
	}
	c.Back = max(c.Rate/share, rateMin/2)

	// TCP takes many round trips to fill a long line, so each is counted on to carry only so many bytes.
	const tripSize = 256 << 10
	c.Size = min(c.Rate/8*seconds, tripSize*int(time.Duration(seconds)*s/c.RTT), sizeMax)
	return c
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// IsFolder reports whether the cell downloads a folder, which plain TCP carries as a tar.
func (c Cell) IsFolder() bool { return c.Load == SmallFiles || c.Load == DeepFolder }

// String describes the cell.
func (c Cell) String() string {
	text := fmt.Sprintf("%g Mbit/s", float64(c.Rate)/1e6)
	if c.Back != c.Rate {
		text += fmt.Sprintf(" and %g back", float64(c.Back)/1e6)
	}
	text += fmt.Sprintf(", %s, queue of %s", c.RTT, c.Queue)
	if c.Outages.Down > 0 {
		text += fmt.Sprintf(", %s up and %s down", c.Outages.Up, c.Outages.Down)
	}
	if c.NoUDP {
		text += ", no UDP"
	}
	if c.Private {
		text += ", private"
	}
	return fmt.Sprintf("%s; %s, %s, %d kB", text, c.Command, c.Load, c.Size/1000)
}

// Content returns the cell's files, and the names at their top, of which each is one download.
func (c Cell) Content() (files fstest.MapFS, downloads []string) {
	count := 1
	if c.IsFolder() {
		count = min(c.Size/smallSize, filesMax)
		downloads = []string{"folder"}
	} else if c.Load == TenDownloads {
		count = 10
	}

	files = make(fstest.MapFS)
	random := rand.NewChaCha8([32]byte{byte(c.Seed)})
	for i := range count {
		name := path.Join(c.folderOf(i), fmt.Sprint("file", i))
		files[name] = &fstest.MapFile{Data: make([]byte, c.Size/count), Mode: 0o644}
		random.Read(files[name].Data)
		if !c.IsFolder() {
			downloads = append(downloads, name)
		}
	}
	return files, downloads
}

// folderOf returns the folder of the file with a number. A deep folder has branches with three files on each level.
func (c Cell) folderOf(number int) string {
	if !c.IsFolder() {
		return ""
	}
	folder := "folder"
	if c.Load == DeepFolder {
		branch := fmt.Sprint("branch", number/folderDepth/3)
		for range number % folderDepth {
			folder = path.Join(folder, branch)
		}
	}
	return folder
}

// Cost is what a cell's downloads take together.
type Cost struct {
	Time  time.Duration
	Bytes int64 // of the packets that reach the receiver
}

// String returns a table's cell.
func (c Cost) String() string { return fmt.Sprintf("%.1f s, %d kB", c.Time.Seconds(), c.Bytes/1000) }

// Within reports whether both the time and the bytes meet a bar.
func (c Cost) Within(bar Cost) bool { return c.Time <= bar.Time && c.Bytes <= bar.Bytes }

// Bar returns the most that p2pnode may take, given what plain TCP has taken.
func (c Cell) Bar(plain Cost) Cost {
	return Cost{Time: plain.Time*125/100 + 15*c.RTT + time.Second, Bytes: plain.Bytes*115/100 + 50_000}
}
