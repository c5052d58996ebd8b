// Package tracker measures an app with many pages: an issue tracker on three devices and a keeper. Each is a process in a
// network namespace of its own, on one emulated LAN with multicast, so the kernel counts its bytes. The campaign
// "bench-tracker" runs it, as root on Linux.
package tracker
