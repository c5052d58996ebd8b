// Recording runs a real share and get, and draws their terminals as the README's animated SVG:
//
//	go run ./testground/internal/recording PROGRAM docs/images/share.svg
//
// Both commands run in a network namespace with no route out. It needs Linux, unshare, script, ip and tc.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// network gives the namespace a LAN address, and slows it enough to show the progress bar.
const network = `ip link set lo up mtu 1500
ip link add lan type veth peer name switch
ip addr add 192.168.1.20/24 dev lan
ip link set lan up
ip link set switch up
tc qdisc add dev lo root tbf rate 100mbit burst 256k latency 50ms
RECORDING_ISOLATED=1 exec "$@"`

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	if len(os.Args) != 3 {
		return errors.New("usage: recording PROGRAM FILE.svg")
	}

	// Run this program again inside the namespaces.
	if os.Getenv("RECORDING_ISOLATED") == "" { // the PID namespace ends the commands with this process
		cmd := exec.Command("unshare", append([]string{"-rnp", "--kill-child", "sh", "-ec", network, "sh"}, os.Args...)...)
		cmd.Stderr = os.Stderr
		return cmd.Run()
	}

	dir, err := os.MkdirTemp("", "recording")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	video := make([]byte, 40<<20)
	rand.Read(video)
	program, err := filepath.Abs(os.Args[1])
	if err := errors.Join(err, os.Symlink(program, dir+"/p2pnode"), os.Mkdir(dir+"/sender", 0o700), os.Mkdir(dir+"/receiver", 0o700),
		os.WriteFile(dir+"/sender/holiday.mp4", video, 0o600)); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	start, sender, receiver := time.Now(), &screen{name: "sender"}, &screen{name: "receiver"}
	if err := enter(ctx, sender, dir, "p2pnode share holiday.mp4", "").Start(); err != nil {
		return err
	}
	ticket, err := sender.await(ctx, `(?s)(p2pget\w+).*serving until`)
	if err != nil {
		return err
	}
	time.Sleep(time.Second)
	if err := enter(ctx, receiver, dir, "p2pnode get ", ticket).Run(); err != nil {
		return fmt.Errorf("get: %w: %s", err, receiver.output)
	}
	if _, err := sender.await(ctx, `(has downloaded).*\n`); err != nil {
		return err
	}

	return os.WriteFile(os.Args[2], []byte(draw(start, time.Since(start)+5*time.Second, sender, receiver)), 0o666)
}

// enter types a command on a screen, and prepares it to run there with a home folder of its own.
func enter(ctx context.Context, s *screen, dir, typed, pasted string) *exec.Cmd {
	for _, key := range "$ " + typed {
		fmt.Fprintf(s, "%c", key)
		time.Sleep(50 * time.Millisecond)
	}
	fmt.Fprintln(s, pasted)
	cmd := exec.CommandContext(ctx, "script", "-qefc", fmt.Sprintf("stty cols %d rows 24; %s%s", columns, typed, pasted), os.DevNull)
	cmd.Dir, cmd.Stdout, cmd.Stderr = filepath.Join(dir, s.name), s, s
	cmd.Env = []string{"HOME=" + cmd.Dir, "TERM=xterm", "PATH=" + dir + ":" + os.Getenv("PATH")}
	return cmd
}
