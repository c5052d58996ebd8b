package app_test

import (
	"bufio"
	"flag"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

var richRelease = flag.String("rich.release", "", "the `program` of release 0.3.0, which then shares a rich text")

// startOldDaemon returns a function that runs the release's commands against its daemon.
func startOldDaemon(t *testing.T) func(input string, args ...string) string {
	if *richRelease == "" {
		t.Skip("needs -rich.release")
	}
	ctx, repo := patient(t), "--repo="+t.TempDir()
	daemon := exec.CommandContext(ctx, *richRelease, repo, "daemon", "--no-mdns", "--gateway=off", "--listen=/ip4/127.0.0.1/tcp/0")
	out := bufio.NewReader(must(daemon.StderrPipe()))
	check(daemon.Start())
	t.Cleanup(func() { daemon.Process.Kill(); daemon.Wait() })
	for line := ""; line != "ready\n"; {
		line = must(out.ReadString('\n'))
	}
	go io.Copy(io.Discard, out)
	return func(input string, args ...string) string {
		cmd := exec.CommandContext(ctx, *richRelease, append([]string{repo, "-q", "doc"}, args...)...)
		cmd.Stdin, cmd.Stderr = strings.NewReader(input), os.Stderr
		return string(must(cmd.Output()))
	}
}

func TestRichTextWithAnOwnerOnTheRelease(t *testing.T) {
	ctx, old := patient(t), startOldDaemon(t)
	join := func(a *app.App) *app.Doc[richPage] {
		ticket := regexp.MustCompile(`p2pdoc\w+`).FindString(old("", "share", "doc", "--role=write"))
		return must(app.Join[richPage](ctx, a, ticket, "doc"))
	}
	old("", "create", "--private", "doc")
	old("The fox jumped.", "edit", "doc", "/Body")
	a := device(t, "")
	d := join(a)
	a.SetOnline(false)
	for i := range 21 { // enough for a horizon
		update(ctx, d, func(v *richPage) { check(v.Body.Format(app.Runes, 4, 3, "bold", i%2 == 0)) })
	}
	last := update(ctx, d, func(v *richPage) { check(v.Body.Format(app.Runes, 8, 6, "link", "x")) })
	old("The foxes jumped.", "edit", "doc", "/Body")
	a.SetOnline(true)
	check(d.WaitDelivered(ctx, last))
	same(t, old("", "get", "doc", "/Body"), "The foxes jumped.")
	old("The red foxes jumped high.", "edit", "doc", "/Body")
	old("", "compact", "--now", "doc")
	check(d.Replica().Sync(ctx))
	const want = "The red [bold|foxes] [link=x|jumped] high."
	showsRich(t, d, want)

	if c := must(d.Replica().CompactNow(ctx)); c.Forgotten == 0 {
		t.Fatal(c.Reason)
	}
	showsRich(t, d, want)
	check(d.WaitDelivered(ctx, must(d.Read(ctx)).Version))
	check(a.Close())
	t.Log(old("", "compact", "--now", "--json", "doc"))
	showsRich(t, join(device(t, "")), want)
}
