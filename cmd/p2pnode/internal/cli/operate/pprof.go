package operate

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

const (
	// cpuTimeDefault is that of Go's own tools: 3,000 samples of each busy core.
	cpuTimeDefault = 30 * time.Second
	// folderTimeLayout has no colon, which Windows refuses in a name.
	folderTimeLayout = "20060102-150405"
)

func pprofCommand(a *app) *cobra.Command {
	var dir string
	cpu := env.DurationFlag(cpuTimeDefault)
	cmd := &cobra.Command{
		Use:   "pprof",
		Short: "Save the daemon's CPU, heap and goroutine profiles",
		Long: "Sample the running daemon's CPU, then save cpu.pprof, heap.pprof and goroutine.pprof in a folder,\n" +
			"and print their paths. Read them with \"go tool pprof FILE\". They hold no content and no keys.",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			dated := "p2pnode-pprof-" + time.Now().Format(folderTimeLayout)
			return a.pprof(ctx, c, cmp.Or(dir, dated), time.Duration(cpu))
		}),
	}
	cmd.Flags().StringVarP(&dir, "output", "o", "", "folder for the profiles (default p2pnode-pprof-DATE-TIME)")
	cmd.Flags().Var(&cpu, "cpu", "how long to sample the CPU; 0 saves only the other profiles, at once")
	return cmd
}

func (a *app) pprof(ctx context.Context, c *control.Client, dir string, cpu time.Duration) error {
	// A folder that cannot be made must not cost the wait.
	if _, err := os.Stat(dir); err != nil {
		defer os.Remove(dir) // succeeds only if nothing was saved
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return cannotSave(err)
	}

	if cpu > 0 {
		a.Note("sampling the daemon's CPU for %s", cpu)
	}
	profiles, err := c.Pprof(ctx, cpu)
	if err != nil {
		return err
	}

	paths, err := saveProfiles(dir, profiles)
	if err != nil {
		return cannotSave(err)
	}
	return a.Result(map[string][]string{"files": paths}, func() error { return a.PrintLines(paths) })
}

func saveProfiles(dir string, p control.Pprof) (paths []string, _ error) {
	if err := os.MkdirAll(dir, 0o700); err != nil { // a refused command beside this one may have removed it
		return nil, err
	}

	files := []struct {
		name string
		data []byte
	}{{"cpu.pprof", p.CPU}, {"heap.pprof", p.Heap}, {"goroutine.pprof", p.Goroutine}}
	for _, f := range files {
		if f.data == nil {
			continue
		}
		path := filepath.Join(dir, f.name)
		if err := outfile.Write(path, f.data, outfile.Options{Mode: 0o600}); err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

func cannotSave(err error) error {
	return &control.Error{Code: control.Explain(err).Code, Message: fmt.Sprintf("save the profiles: %v", err), Hint: "choose another folder with -o"}
}
