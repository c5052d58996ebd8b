//go:build campaign

package tour

import (
	"crypto/rand"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

var (
	program = flag.String("tour.program", "", "absolute path of the p2pnode under test")
	wrapper = flag.String("tour.wrapper", "", "command that runs it, such as qemu-arm; spaces separate its arguments")
	peer    = flag.String("tour.peer", "", "absolute path of a native p2pnode (default: build one)")
)

func TestTour(t *testing.T) {
	if *program == "" {
		t.Skip("needs -tour.program")
	}
	native := *peer
	if native == "" {
		var err error
		if native, err = process.Build(t.Context(), t.TempDir()); err != nil {
			t.Fatal(err)
		}
	}
	for name, story := range map[string]func(guest, host machine){
		"send": send, "receive": receive, "serve": serve, "documents": documents, "maintain": maintain, "typed": typed,
		"publish": publish, "follow": func(guest, host machine) { publish(host, guest) },
	} {
		t.Run(name, func(t *testing.T) {
			story(newMachine(t, append(strings.Fields(*wrapper), *program)...), newMachine(t, native))
		})
	}
}

// makeAlbum writes a folder whose film is new each time.
func (m machine) makeAlbum() {
	film := make([]byte, 5<<20+1)
	rand.Read(film[2<<20:]) // it starts with a hole
	m.WriteFiles("album/film.bin", string(film))
	m.WriteFiles("album/style.css", "p {}")
	m.WriteFiles("album/empty", "")
	m.WriteFiles("album/Grüße 日本/note.txt", "hello")
	m.WriteFiles("album/"+strings.Repeat("a-path-beyond-260-characters/", 10)+"deep.txt", "deep")
}

// ticketLine matches the line in which share prints its ticket.
const ticketLine = `^p2p\w{50,}$`

func send(guest, host machine) {
	host.Do("init")
	for _, how := range []string{"--in-place", "--preserve-mtime"} {
		guest.makeAlbum()
		share := guest.start("serving until", "share", how, "album")
		host.Do("get", guest.Await(share, ticketLine), "-o", "copy")
		host.expectCopy("copy", guest)
		guest.Do("stop")
		must.Succeed(guest, share.Wait())
	}
}

func receive(guest, host machine) {
	guest.Do("init")
	must.Get(host.StartDaemon())
	for range 2 { // the second round updates the copies
		host.makeAlbum()
		ticket := host.Do("share", "album")
		guest.Do("get", "--in-place", ticket, "-o", "once")
		guest.expectCopy("once", host)
		guest.Do("get", ticket, "-o", "copy")
		guest.expectCopy("copy", host)
	}
	guest.expect(host.Do("add", "-q", "--only-hash", "album"), "add", "-q", "--only-hash", "copy")
}

func serve(guest, host machine) {
	guest.makeAlbum()
	daemon := must.Get(guest.StartDaemon())
	cid := guest.Do("add", "-q", "album")
	daemon.Kill()
	daemon = must.Get(guest.StartDaemon())
	guest.expect(cid, "pin", "ls")
	guest.expect("film.bin", "ls", cid)
	guest.expectStyleSheet(guest.Await(daemon, `http://[0-9.:]+`) + "/ipfs/" + cid + "/style.css")
	page, _, _ := strings.Cut(guest.Do("ui", "--no-open"), "#")
	guest.expectStyleSheet(page + "style.css")

	must.Get(host.StartDaemon())
	host.Do("peers", "connect", guest.Await(daemon, `/ip4/\S+/quic-v1/p2p/\w+`))
	host.Do("get", cid, "-o", "copy")
	host.expectCopy("copy", guest)
	host.makeAlbum()
	guest.Do("get", host.Do("share", "album"), "-o", "copy")
	guest.expectCopy("copy", host)
	guest.Do("status")
	guest.Do("stop")
	must.Succeed(guest, daemon.Wait())
}

// publish edits, renames and deletes in a live folder.
func publish(from, to machine) {
	from.makeAlbum()
	must.Get(from.StartDaemon())
	ticket := from.Do("share", "--live", "--once", "album")
	to.Do("follow", "--once", ticket, "copy")
	to.expectCopy("copy", from)

	from.WriteFiles("album/style.css", "p { margin: 0 }")
	must.Succeed(from, os.Rename(filepath.Join(from.Dir, "album/film.bin"), filepath.Join(from.Dir, "album/renamed.bin")))
	must.Succeed(from, os.RemoveAll(filepath.Join(from.Dir, "album/Grüße 日本")))
	from.start(ticketLine, "share", "--live", "album")
	to.start("^hooked", "follow", "--exec", "echo hooked", ticket, "copy")
	to.expectCopy("copy", from)
}

func documents(guest, host machine) {
	must.Get(guest.StartDaemon())
	must.Get(host.StartDaemon())
	host.Do("doc", "create", "--private", "trip")
	host.Do("doc", "set", "trip", "/metres", "5000000000") // more than 32 bits
	guest.Do("doc", "open", host.Do("doc", "share", "trip", "--role", "write"), "--name", "trip", "--wait-role")
	guest.start("5000000000", "doc", "changes", "trip")
	guest.WriteFiles("plan.txt", "by train")
	guest.Do("doc", "attach", "trip", "/plan", "plan.txt")
	guest.Do("doc", "set", "trip", "/title", "Lisboa é linda")
	host.start("Lisboa é linda", "doc", "changes", "trip")
	host.expect("by train", "doc", "cat", "trip", "/plan")
	guest.expect(host.Do("doc", "get", "trip"), "doc", "get", "trip")
}

func maintain(guest, host machine) {
	guest.makeAlbum()
	cid := guest.Do("add", "-q", "album")
	guest.Do("backup", "saved")
	guest.Do("config", "set", "storage_max", "50GB")
	guest.Do("backup", "saved")
	guest.Do("pin", "rm", cid)
	guest.Do("gc")
	guest.Do("verify", "--rebuild-index")
	guest.Do("restore", "saved")
	guest.expect("p {}", "cat", cid+"/style.css")
	if _, err := guest.Try("pin", "add", "no-cid"); process.Code(err) != 2 {
		guest.Fatalf("a usage error: %v, want exit code 2", err)
	}

	host.Dir = guest.Dir // the disk moves to the other machine
	host.Do("restore", "--repo", "other", "saved")
	host.Do("get", "--repo", "other", cid, "-o", "copy")
	host.expectCopy("copy", guest)
}

// typed passes arguments as the shells of Windows do.
func typed(guest, _ machine) {
	if !strings.HasSuffix(*program, ".exe") {
		guest.Skip("only for Windows")
	}
	for _, name := range []string{"1.jpg", "2.JPG", ".3.jpg", "secret/4.jpg"} {
		guest.WriteFiles("My Pictures/"+name, name)
	}
	must.Get(guest.StartDaemon())
	list := guest.Do("ls", guest.Do("share", "--bundle", `my*\*.jpg`))
	if strings.Count(list, "\n") != 1 || !strings.Contains(list, "2.JPG") {
		guest.Errorf("the wildcard shares %q, want 1.jpg and 2.JPG", list)
	}
	// Tab completes .\My Pictures\, whose backslash escapes the quote.
	if added := guest.Do("add", `.\My Pictures"`, "--exclude", `.\my pictures\Secret"`); strings.Contains(added, "secret") {
		guest.Errorf("an excluded folder was added: %s", added)
	}
	guest.expect("4.jpg", "cat", guest.Do("add", "-q", "My Pictures")+`\secret\4.jpg`)
	for want, args := range map[string][]string{
		"wildcards of *.png": {"add", "*.png"},
		"name one of them":   {"key", "import", "site", `My Pictures\?.jpg`},
		"closing quote":      {"add", `My Pictures" --exclude secret`},
	} {
		if _, err := guest.Try(args...); err == nil || !strings.Contains(err.Error(), want) {
			guest.Errorf("%v: %v, want an error with %q", args, err, want)
		}
	}
}
