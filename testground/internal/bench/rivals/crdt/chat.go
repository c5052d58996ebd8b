package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

// chat.mjs has the same numbers and messages.
const (
	chatName     = "chat"
	chatMessages = 100_000
	chatScreen   = 50 // the latest messages, which an app shows first
)

type chat struct{ Messages app.List[message] }

type message struct {
	From, Text string
	At         int64
}

func messageAt(i int) message {
	return message{
		From: fmt.Sprint("member ", i%10),
		Text: fmt.Sprintf("This is message %d, which is about as long as most in a chat.", i),
		At:   1_700_000_000_000 + 1000*int64(i),
	}
}

// chats are the rows for opening a long chat. Each "load" leaves the repo that the following "reopen" reads.
func (v *versus) chats() []*measure {
	const killed = ours + " after a kill"
	script := filepath.Join(filepath.Dir(v.script), "chat.mjs")
	of := func(quantity, unit string, value func(result) float64, goal score.Goal) *measure {
		return &measure{
			name: "chat " + quantity, what: "open a chat of 100,000 messages, " + quantity, unit: unit,
			ways: []way{
				{killed, v.own("load", chatName), value},
				{ours, v.own("reopen", chatName), value},
				{yjs, []string{v.node, script, "load", "V1", v.dir}, value},
				{yjs2, []string{v.node, script, "load", "V2", v.dir}, value},
			},
			targets: []target{{"after a close", ours, yjs, goal}, {"after a kill", killed, yjs, goal}},
		}
	}
	return []*measure{
		of("time", "ms", milliseconds, score.AtMost(0.5).Times()),
		of("peak memory", "MB", func(r result) float64 { return r.peakMB }, score.AtMost(1).Times()),
	}
}

// chatting does a task with the chat.
func chatting(ctx context.Context, task, dir string) (result, error) {
	killed, opened := filepath.Join(dir, "chat-killed"), filepath.Join(dir, "chat-opened")
	switch task {
	case "save":
		return result{}, writeChat(ctx, killed)
	case "load":
		if err := os.RemoveAll(opened); err != nil {
			return result{}, err
		}
		if err := copyRepo(opened, killed); err != nil {
			return result{}, err
		}
	}
	return openChat(ctx, opened)
}

// copyRepo keeps the files' modes, and syncs the copy so that opening it does not wait for that.
func copyRepo(to, from string) error {
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copy repo: %w: %s", err, out)
	}
	return exec.Command("sync").Run()
}

// writeChat makes each message a commit. It leaves the node open, so the end of the process is like a kill.
func writeChat(ctx context.Context, repo string) error {
	n, err := node.Open(ctx, node.Options{Repo: repo, Offline: true})
	if err != nil {
		return err
	}
	a, err := app.On(n)
	if err != nil {
		return err
	}
	d, err := app.Create[chat](ctx, a, chatName)
	for i := 0; i < chatMessages && err == nil; i++ {
		_, err = d.Update(ctx, func(c *chat) error { c.Messages.Append(messageAt(i)); return nil })
	}
	return err
}

// openChat stops the clock when it has read the latest messages. It then checks the others.
func openChat(ctx context.Context, repo string) (r result, err error) {
	start := time.Now()
	err = withRepo(ctx, repo, func(a *app.App) error {
		d, err := app.Load[chat](ctx, a, chatName)
		if err != nil {
			return err
		}
		s, err := d.Read(ctx)
		if err != nil {
			return err
		}
		for i := chatMessages - 1; i >= 0; i-- {
			if _, m := s.Value.Messages.At(i); m != messageAt(i) {
				return fmt.Errorf("message %d: %w", i, errWrong)
			}
			r.Keys++
			if r.Keys == chatScreen {
				r.Seconds = time.Since(start).Seconds()
			}
		}
		return nil
	})
	return r, err
}
