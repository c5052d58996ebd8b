//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"slices"
	"syscall"

	"github.com/p2pnode/p2pnode/testground/internal/campaign/faults/inject"
)

// useDaemon sends requests to a daemon, each of which may fail, and stops it. A daemon may also refuse to start.
func (t *trial) useDaemon() {
	a := t.connect(t.process.Process, "repo")
	if a.err != nil {
		t.awaitEnd()
		return
	}
	succeeded := func(key string) {
		if err := a.takeError(); err != nil {
			t.output = append(t.output, err.Error())
		} else if key != "" {
			t.acknowledged = append(t.acknowledged, key)
		}
	}
	_, pin := a.call("POST add?name=pinned", "a pin through the daemon")
	succeeded("repo pin " + pin.CID)
	a.call("POST doc/set?doc=notes&path=/title&value=5", "")
	succeeded("repo doc notes")
	a.call("POST pin/rm?ref="+oldPin, "")
	succeeded("repo pin " + oldPin)
	a.call("POST gc", "")
	succeeded("")
	_, share := a.call("POST add?name=shared&share=true&private=true", "a share through the daemon")
	succeeded("repo share " + share.CID)

	resume := t.process.Pause()
	t.wantService(a)
	resume()
	t.interrupt()
	t.awaitEnd()
}

// wantService checks a daemon whose disk works again. It must serve everything, and take writes unless a file may be
// damaged: after a failed sync the kernel may have dropped the pages, and a failed truncation leaves a torn tail.
func (t *trial) wantService(a *api) {
	found := a.facts("repo", t.before)
	if err := a.takeError(); err != nil {
		t.report(outage, "the running daemon does not serve: %v", err)
		return
	}
	t.judge("repo", found)
	mayStop := slices.ContainsFunc(t.process.Calls(), func(c inject.Call) bool {
		damaging := c.Kind == inject.Sync || c.Kind == inject.Truncate || t.fault.Errno == syscall.EIO
		return c.Failed && damaging
	})
	a.call("POST add?no-pin=true", "a write after the fault")
	a.call("POST doc/create?name=later&public=true", "")
	if a.err != nil && !mayStop {
		t.report(outage, "the running daemon takes no write: %v", a.err)
	}
}
