package main

import (
	"fmt"
	"io"
	"strings"
)

// ticketBytesMax is how much is read to find a ticket.
const ticketBytesMax = 64 << 10

// ticket is an argument, or what standard input says if that is -.
func (a *app) ticket(arg string) (string, error) {
	if arg != "-" {
		return arg, nil
	}
	text, err := io.ReadAll(io.LimitReader(a.stdin, ticketBytesMax))
	if err != nil {
		return "", fmt.Errorf("read ticket: %w", err)
	}
	if arg = strings.TrimSpace(string(text)); arg == "" {
		return "", usage("read ticket: standard input is empty")
	}
	return arg, nil
}
