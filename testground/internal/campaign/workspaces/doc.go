// Package workspaces tests a workspace among daemons on loopback: its speed and memory with many documents and members,
// and a member on release 0.4.0. "make workspaces" runs it.
package workspaces
