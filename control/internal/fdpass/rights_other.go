//go:build !unix

package fdpass

import (
	"net"
	"os"
)

// isSocket is false because the Unix sockets of Windows carry no handles.
func isSocket(net.Conn) bool { return false }

func sendRights(net.Conn, *os.File) error              { return ErrUnsupported }
func receiveRights(net.Conn, string) (*os.File, error) { return nil, ErrUnsupported }
