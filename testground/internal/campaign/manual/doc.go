// Package manual tests the documentation. It runs the README's commands as the README prints them,
// and checks its Go snippet, its figures, the manual's length and index, links and mentions of pages,
// and the terms that readers search for.
//
// Invariant: the commands use only loopback and temporary repos.
package manual
