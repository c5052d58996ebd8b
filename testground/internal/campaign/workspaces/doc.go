// Package workspaces tests a workspace among daemons on loopback: its speed and memory with many documents and members,
// and its life beside a member on release 0.6.0. The campaign "workspaces" runs it.
package workspaces
