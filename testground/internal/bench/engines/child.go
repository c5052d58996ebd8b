//go:build linux && (amd64 || arm64)

package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// childArgument precedes the engine, the job, the folder and the job's numbers in the arguments of a child.
const childArgument = "-child"

// runChild does one job on a database. Its caller prints an error and exits with 0, so any other exit is a crash.
func runChild(name, job, dir string, numbers []string) error {
	open := map[string]func(string) (engine, error){"bbolt": openBbolt, "Pebble": openPebble, "Badger": openBadger}[name]
	var n [3]int
	for i, text := range numbers {
		n[i], _ = strconv.Atoi(text) // the parent has printed it
	}
	before := readProc("status")
	e, err := open(dir)
	if err != nil {
		return err
	}
	switch job {
	case "write":
		write(e, n[0], n[1], n[2])
	case "check":
		err = check(e)
	case "rate":
		err = measureRate(e)
	case "memory":
		err = measureMemory(e, before)
	case "erase":
		err = measureErasure(e, dir)
	}
	return errors.Join(err, e.close())
}

// numberSize is the number of digits with which each value names its commit.
const numberSize = 8

// document returns commit n: a 300-byte log entry under a rising key, a short entry under a random key, and the head.
func document(n int) []change {
	number := fmt.Appendf(nil, "%0*d", numberSize, n)
	hash := sha256.Sum256(number)
	return []change{
		{fmt.Appendf(nil, "log/%s", number), slices.Concat(number, bytes.Repeat(hash[:], 10))[:300]},
		{fmt.Appendf(nil, "index/%s", hash), number},
		{[]byte("head"), number},
	}
}

// write tries count commits after commit last, with a purge before each further period. It goes on after an error, as
// a daemon would.
func write(e engine, last, count, period int) {
	for i := range count {
		if i > 0 && i%period == 0 {
			report(e.purge())
		}
		err := e.commit(document(last + 1))
		report(err)
		if err == nil {
			last++
			fmt.Println("head", last)
		}
	}
}

func report(err error) {
	if err != nil {
		fmt.Printf("error %q\n", err)
	}
}

// check prints the head if the database holds exactly the commits up to it.
func check(e engine) error {
	head, highest, wrong := 0, 0, false
	keys := make(map[string]bool)
	err := e.scan(func(key, value []byte) {
		if string(key) == secretPrefix {
			return // an interrupted purge has left it
		}
		n, _ := strconv.Atoi(string(value[:min(len(value), numberSize)])) // a damaged number fails the comparison
		same := func(c change) bool { return bytes.Equal(c.key, key) && bytes.Equal(c.value, value) }
		if !slices.ContainsFunc(document(n), same) {
			wrong = true
			return
		}
		keys[string(key)] = true
		highest = max(highest, n)
		if string(key) == "head" {
			head = n
		}
	})
	complete := highest == head && len(keys) == 2*head+1
	if err == nil && complete && !wrong {
		fmt.Println("head", head)
	}
	return err
}
