package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

const (
	provideServers = 200
	// cidsPerCommand stays below the 10,000 parameters that Kubo takes in a request.
	cidsPerCommand = 5000
)

// provider is a daemon with the commands that load an archive and provide CIDs.
type provider struct {
	external.Daemon
	load, provide []string
}

func nodeProvider(s side, repo string) provider {
	return provider{s.new(repo, place{}), []string{"car", "import"}, []string{"provide"}}
}

// catalogue is many small blocks in an archive.
type catalogue struct {
	path         string
	cids, hashes []string
}

// provideCosts are what providing has cost one program. Times and messages are per CID.
type provideCosts struct{ micros, records, requests, before, peak score.Sample }

// provide has each program announce many CIDs to a DHT.
func (v *versus) provide(ctx context.Context) error {
	c, err := writeCatalogue(filepath.Join(v.dir, "catalogue.car"), v.cids)
	if err != nil {
		return err
	}
	var ours, kubo provideCosts
	for i := range v.n {
		dir := filepath.Join(v.dir, fmt.Sprint("provide", i))
		p := nodeProvider(v.ours, dir+"-ours")
		if err := v.provideOnce(ctx, p, c, i, &ours); err != nil {
			return fmt.Errorf("p2pnode: %w", err)
		}
		config := map[string]any{"Routing.Type": "dht", "Provide.Strategy": "roots"}
		p = provider{&external.Kubo{Binary: v.kubo.binary, Repo: dir + "-kubo", Config: config}, []string{"dag", "import"}, []string{"provide", "once"}}
		if v.table.paired {
			p = nodeProvider(v.kubo, dir+"-before")
		}
		if err := v.provideOnce(ctx, p, c, i, &kubo); err != nil {
			return fmt.Errorf("kubo: %w", err)
		}
	}
	v.table.add(score.Row{What: fmt.Sprintf("provide %d CIDs: time per CID", v.cids), Unit: "µs", Ours: ours.micros, Others: score.Samples{usualWay: &kubo.micros}})
	v.table.add(score.Row{What: "records sent per CID (20 are needed)", Unit: "messages", Ours: ours.records, Others: score.Samples{usualWay: &kubo.records}})
	v.table.add(score.Row{What: "lookups and confirmations per CID", Unit: "messages", Ours: ours.requests, Others: score.Samples{usualWay: &kubo.requests}})
	v.table.add(score.Row{What: "memory before providing", Unit: "MB", Ours: ours.before, Others: score.Samples{usualWay: &kubo.before}})
	v.table.add(score.Row{What: "memory while providing, peak", Unit: "MB", Ours: ours.peak, Others: score.Samples{usualWay: &kubo.peak}})
	v.table.note("Providing: %d DHT servers on loopback, which count records and store none. The clock stops when %d servers have each CID. "+
		"Kubo uses its sweeping provider (`ipfs provide once`).", provideServers, quorum)
	return nil
}

func (v *versus) provideOnce(ctx context.Context, p provider, c catalogue, seed int, costs *provideCosts) (err error) {
	servers, err := openDHTServers(provideServers, seed, c.hashes)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, servers.close()) }()
	if err := p.startWith(ctx, c); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Stop()) }()
	if err := p.Connect(ctx, servers.addr()); err != nil {
		return err
	}
	time.Sleep(v.idle) // for joining, whose end neither program reports
	before, err := p.Memory()
	if err != nil {
		return err
	}
	servers.requests.Store(0)
	began := time.Now()
	for cids := range slices.Chunk(c.cids, cidsPerCommand) {
		if _, err := command(ctx, p, p.provide, cids...); err != nil {
			return err
		}
	}
	v.logf("all CIDs are queued after %s", time.Since(began).Round(time.Millisecond))
	limited, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	if !notify.Wait(limited, servers.provided) {
		return fmt.Errorf("%d CIDs are not provided: %w", servers.missing(), limited.Err())
	}
	count := float64(len(c.cids))
	costs.micros.Add(float64(time.Since(began).Microseconds()) / count)
	time.Sleep(v.idle) // the records beyond the quorum count too
	after, err := p.Memory()
	costs.records.Add(float64(servers.records.Load()) / count)
	costs.requests.Add(float64(servers.requests.Load()) / count)
	costs.before.Add(float64(before.RSS) / 1e6)
	costs.peak.Add(float64(after.Peak) / 1e6)
	return err
}

// startWith imports the catalogue and restarts the daemon, so that its peak memory is not that of the import.
func (p provider) startWith(ctx context.Context, c catalogue) error {
	if err := p.Start(ctx); err != nil {
		return err
	}
	_, err := command(ctx, p, p.load, c.path)
	if err := errors.Join(err, p.Stop()); err != nil {
		return err
	}
	return p.Start(ctx)
}

func writeCatalogue(path string, count int) (catalogue, error) {
	c := catalogue{path: path}
	var archive bytes.Buffer
	for i := range count {
		b, err := block.New(fmt.Append(nil, "block ", i), block.Prefix{Codec: cid.Raw})
		if err == nil && i == 0 {
			err = car.WriteHeader(&archive, b.Cid())
		}
		if err == nil {
			err = car.WriteBlock(&archive, b)
		}
		if err != nil {
			return c, err
		}
		c.cids, c.hashes = append(c.cids, b.Cid().String()), append(c.hashes, string(b.Cid().Hash()))
	}
	return c, os.WriteFile(path, archive.Bytes(), 0o644)
}
