package files

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
)

// addOptions are the flags of add.
type addOptions struct {
	control.AddOptions
	contentFlags

	lend bool // the node reads the files itself, if they can be passed to it
}

// added is the result of add: the roots, and the paths that were skipped.
type added struct {
	control.Roots
	LeftOut  []string `json:"left_out,omitempty"`
	Excluded []string `json:"excluded,omitempty"`

	vanished bool // a file was removed during the add, so the content is incomplete
}

func addCommand(a *app) *cobra.Command {
	var o addOptions
	cmd := &cobra.Command{
		Use:   "add PATH…",
		Short: "Publish files and directories, and print their CIDs",
		Long: "Publish files and directories: anyone who learns a CID can fetch its content from this node.\n" +
			"To send something privately, use \"p2pnode share\". Each PATH is added to the repo and pinned\n" +
			"separately; - reads standard input. The last line of output is the root. A CID is printed only\n" +
			"after its content is safely on disk.\n\n" +
			"Hidden files are included, but .git, .env files, private keys and recovery keys inside a\n" +
			"directory are left out and reported. To include one, name it as a PATH, or with --exclude '!NAME'.\n\n" +
			"A PATH that is a symbolic link is followed. Links inside a directory are stored as links, unless\n" +
			"you pass --dereference; one that leads out of the directory is named, since get skips it. A\n" +
			"p2pnode repo inside a directory is skipped, because it contains a private key. A file that\n" +
			"shrinks or is rewritten during the read fails its PATH. A file that only grows is stored at its\n" +
			"original size.\n\n" +
			"With --in-place the repo records where the files are instead of copying them. The CIDs are the\n" +
			"same. A file that is later changed or moved is no longer served; \"p2pnode pin add CID\" takes a copy.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Stores(),
		RunE: func(cmd *cobra.Command, args []string) error {
			args, excluded, err := a.choose(args, o.ignore)
			if err != nil {
				return err
			}
			return a.WithMade(cmd.Context(), func(b *env.Backend) error {
				done := added{Excluded: excluded}
				err := a.Each(cmd.Context(), args, func(name string) error {
					root, left, err := a.add(cmd.Context(), b, name, o)
					if err == nil {
						a.noteCopy(cmd.Context(), b, root, name, o.AddOptions)
						done.Roots.Roots = append(done.Roots.Roots, root.Cid)
						done.LeftOut = append(done.LeftOut, left.Names...)
						done.Excluded = append(done.Excluded, left.Excluded...)
						done.vanished = done.vanished || left.Vanished
					}
					return err
				})
				if err == nil {
					a.noteExcluded(done.Excluded, o.ignore)
					err = a.Result(done, func() error { return nil })
				}
				if err == nil && done.vanished {
					err = env.ErrLeftOut
				}
				return err
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Profile, "profile", "", "chunking and CID profile: unixfs-v1-2025 or unixfs-v0-2015 (default: the setting profile)")
	f.BoolVar(&o.OnlyHash, "only-hash", false, "print CIDs without storing any blocks")
	f.BoolVar(&o.NoPin, "no-pin", false, "do not pin; the next gc may remove the content")
	f.StringVar(&o.Name, "name", "", "name of the pin")
	o.register(f)
	inPlaceFlag(f, &o.InPlace)
	f.BoolP("recursive", "r", true, "implied for directories")
	return cmd
}

// add adds one path and prints its lines when all of it is durable.
func (a *app) add(ctx context.Context, b *env.Backend, name string, o addOptions) (root control.Item, left scan.LeftOut, err error) {
	if name == "-" && o.InPlace {
		return root, left, errNotInPlace("standard input")
	}
	if name == "-" {
		root, err = a.addFile(ctx, b, a.Stdin, name, 0, o)
		return root, left, err
	}

	source, info, err := a.source(name, o.contentFlags)
	if err != nil {
		return root, left, err
	}
	if source.Path == "" && o.InPlace {
		return root, left, errNotInPlace(name)
	}
	if source.Path != "" && !o.InPlace {
		defer func() { err = withInPlaceHint(err) }()
	}

	base := shareName(name)
	if err := a.checkRoom(ctx, b, []scan.Source{source}, base, o); err != nil {
		return root, left, err
	}

	// A tar is needed for a directory, for metadata, and to pass an open file to the node. Any other file, and a pipe,
	// is sent as plain bytes.
	o.lend = info.Mode().IsRegular() && info.Size() >= lendSizeMin
	hasMetadata := o.mode || o.mtime || (o.Share != nil && scan.NeededMode(name, info) != 0)
	needsTar := info.IsDir() || o.InPlace || o.lend || hasMetadata
	if source.Path != "" && needsTar {
		return a.addTree(ctx, b, []scan.Source{source}, base, o, func(p *scan.Packer, t *tar.Writer) error { return p.PackSource(ctx, t, source) })
	}

	f, err := os.Open(name)
	if err != nil {
		return root, left, err
	}
	defer f.Close()
	root, err = a.addFile(ctx, b, f, base, info.Size(), o)
	return root, left, err
}

// source checks that name may be added. The result has no Path if name is a pipe.
func (a *app) source(name string, flags contentFlags) (s scan.Source, info fs.FileInfo, err error) {
	if info, err = os.Stat(name); err != nil {
		return s, nil, err
	}
	if err := a.refusePrivate(name); err != nil {
		return s, nil, err
	}
	switch mode := info.Mode(); {
	case mode.Type() == fs.ModeNamedPipe && isOpen(name):
		return s, info, nil
	case !mode.IsRegular() && !mode.IsDir():
		err := env.Usage("%s is not a file, directory or symbolic link", name)
		err.Hint = "to read from a pipe or device, redirect it to standard input and use - as PATH"
		return s, nil, err
	}
	s.Ignore = flags.ignore.Rooted(name)
	s.Dereference = flags.dereference
	s.Path, err = filepath.EvalSymlinks(name)  // a link that the user names is followed, unlike those in a folder
	if err != nil && info.Mode().IsRegular() { // such as /dev/stdin for a removed file, which still reads as a stream
		return scan.Source{}, info, nil
	}
	return s, info, err
}

// private returns the guard that keeps the repo in use from being added.
func (a *app) private() (scan.Private, error) {
	dir, err := a.Repo()
	if err != nil {
		return scan.Private{}, err
	}
	return scan.OpenPrivate(dir), nil
}

// refusePrivate fails if name is a repo or lies in one.
func (a *app) refusePrivate(name string) error {
	private, err := a.private()
	if err != nil {
		return err
	}
	at, err := private.Enclosing(name)
	if at != "" {
		err = &control.Error{Code: control.CodeAuth,
			Message: "add " + name + ": " + at + " is a repo and contains a private key",
			Hint:    "copy the files that you need out of the repo first"}
	}
	return err
}

// isOpen reports whether name stands for a descriptor that this process has inherited, such as /dev/fd/63 for a shell's
// process substitution. Any other named pipe may have no writer, so opening it could hang.
func isOpen(name string) bool {
	info, err := os.Lstat(name)
	isSymlink := err == nil && info.Mode().Type() == fs.ModeSymlink
	return isSymlink || strings.HasPrefix(filepath.Clean(name), "/dev/")
}

// addFile sends the bytes of a file as they are.
func (a *app) addFile(ctx context.Context, b *env.Backend, r io.Reader, base string, size int64, o addOptions) (control.Item, error) {
	m := a.StartMeter("add " + base)
	defer m.End()
	m.Total.Store(size)
	r, err := checked(r)
	if err != nil {
		return control.Item{}, err
	}
	root, err := b.AddFile(ctx, counted{r, m}, o.AddOptions)
	m.End()
	if err != nil {
		return root, err
	}
	root.Name = base
	return root, a.printAdded(root, o)
}

// checked makes the reading of a regular file fail if the file shrinks or is rewritten meanwhile.
func checked(r io.Reader) (io.Reader, error) {
	f, ok := r.(*os.File)
	if !ok {
		return r, nil
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return r, nil
	}
	return infile.NewReader(f)
}

// counted adds the bytes read to a meter. It hides the reader's other methods, which would bypass the count.
type counted struct {
	io.Reader
	m *env.Meter
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.m.Bytes.Add(int64(n))
	return n, err
}

// addTree sends the tar that pack makes of sources: a directory, a bundle, or a file with its mode and time.
// It prints nothing until the root is durable, so the content of a printed CID is never lost.
func (a *app) addTree(ctx context.Context, b *env.Backend, sources []scan.Source, base string, o addOptions,
	pack func(*scan.Packer, *tar.Writer) error) (control.Item, scan.LeftOut, error) {
	private, err := a.private()
	if err != nil {
		return control.Item{}, scan.LeftOut{}, err
	}

	m := a.StartMeter("add " + base)
	defer m.End()
	p := scan.New(scan.Options{Private: private, Mode: o.mode, Mtime: o.mtime, NeededModes: o.Share != nil, Started: a.Started,
		OnLeftOut: func(name, why string) { fmt.Fprintf(a.Stderr, "p2pnode: left out %s: %s\n", env.Display(name), why) },
		OnLinkOut: func(name string) { a.warnOfLink(name, o.dereference) },
		OnRead:    func(n int) { m.Bytes.Add(int64(n)) }})
	if m.Shown {
		for _, s := range sources {
			m.Total.Add(p.Size(s))
		}
	}

	var items []control.Item
	item := func(it control.Item) {
		if !a.Quiet {
			items = append(items, it)
		}
	}

	// AddFiles passes open files to the node, which reads them itself. Where that is unsupported, it fails before it
	// packs anything, and a copy falls back to sending the bytes. An in-place add has no fallback.
	var root control.Item
	err = errors.ErrUnsupported
	if o.InPlace || o.lend {
		root, err = b.AddFiles(ctx, func(t *tar.Writer, lend control.Lend) error { p.Lend = lend; return pack(p, t) }, o.AddOptions,
			item, func(read control.Progress) { m.Bytes.Store(read.Bytes) })
	}
	if !o.InPlace && errors.Is(err, errors.ErrUnsupported) {
		root, err = b.AddTree(ctx, func(t *tar.Writer) error { return pack(p, t) }, o.AddOptions, item)
	}
	m.End()

	left := p.LeftOut()
	if err != nil {
		return root, left, err
	}
	for _, it := range append(items, root) {
		it.Name = path.Join(base, it.Name)
		if err := a.printAdded(it, o); err != nil {
			return root, left, err
		}
	}
	return root, left, nil
}

// warnOfLink names a link that no receiver will create.
func (a *app) warnOfLink(name string, isDereferenced bool) {
	advice := "to send its target: --dereference"
	if isDereferenced {
		advice = "its target is missing, or holds the link itself"
	}
	a.Warn("%s is a symbolic link that leads out of the folder, so receivers cannot use it; %s", name, advice)
}

// printAdded prints one line of an add. A share prints its ticket instead.
func (a *app) printAdded(it control.Item, o addOptions) error {
	if o.Share != nil {
		return nil
	}
	if a.Quiet {
		return a.Item(it, it.Cid)
	}
	return a.Item(it, it.Cid, it.Name)
}
