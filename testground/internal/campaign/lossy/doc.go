// Package lossy runs real daemons over a link that loses packets. It needs root on Linux. It checks which connections
// carry the blocks, and that limits hold across them; the benchmark "versus -run links" measures their speed.
package lossy
