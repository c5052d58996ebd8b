// Jobs is a service without a server. Workers advertise themselves, and clients call the first one that answers by HTTP.
//
//	jobs work
//	jobs watch
//	jobs submit TEXT
//
// Peers find each other on the local network, or through the one that -bootstrap names. service.go has the whole service.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/node"
)

func main() {
	bootstrap := flag.String("bootstrap", "", "the address of a peer, as a worker prints it")
	flag.Parse()
	if err := run(context.Background(), strings.Fields(*bootstrap), flag.Arg(0), flag.Arg(1)); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, bootstrap []string, command, text string) error {
	n, err := node.Open(ctx, node.Options{Network: "jobs", Bootstrap: bootstrap})
	if err != nil {
		return err
	}
	defer n.Close()

	switch command {
	case "work":
		fmt.Println(strings.Join(n.Addrs(), "\n"))
		return work(n, shout)
	case "watch":
		return watch(ctx, n, os.Stdout)
	case "submit":
		return ask(ctx, n, text, os.Stdout)
	}
	return errors.New("usage: jobs [-bootstrap ADDRESS] work | watch | submit TEXT")
}

// shout is the job.
func shout(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintln(w, strings.ToUpper(r.FormValue("text")))
}

// ask has a worker shout a text.
func ask(ctx context.Context, n *node.Node, text string, out io.Writer) error {
	answer, err := submit(ctx, n, "/?text="+url.QueryEscape(text))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	_, err = io.Copy(out, answer.Body)
	return err
}

// watch prints who serves whom.
func watch(ctx context.Context, n *node.Node, out io.Writer) error {
	for m, err := range n.Subscribe(ctx, "served", nil) {
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s has served %q\n", m.From, m.Data)
	}
	return nil
}
