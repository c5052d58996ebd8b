//go:build unix

package fdpass

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// descriptorSize is that of a C int, in bytes.
const descriptorSize = 4

func isSocket(c net.Conn) bool {
	_, ok := c.(*net.UnixConn)
	return ok
}

func sendRights(c net.Conn, f *os.File) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var sent error
	err = raw.Control(func(fd uintptr) {
		_, _, sent = c.(*net.UnixConn).WriteMsgUnix([]byte{0}, syscall.UnixRights(int(fd)), nil)
	})
	return errors.Join(err, sent)
}

// receiveRights reads one open file that another process has sent over a Unix socket, as an SCM_RIGHTS message with one
// byte of data.
func receiveRights(c net.Conn, name string) (*os.File, error) {
	control := make([]byte, syscall.CmsgSpace(descriptorSize))
	n, size, _, _, err := c.(*net.UnixConn).ReadMsgUnix(make([]byte, 1), control)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, io.EOF
	}
	var fds []int
	messages, _ := syscall.ParseSocketControlMessage(control[:size]) // the kernel wrote them
	for _, m := range messages {
		rights, _ := syscall.ParseUnixRights(&m) // another kind of message has none
		fds = append(fds, rights...)
	}
	if len(fds) == 1 {
		return os.NewFile(uintptr(fds[0]), name), nil
	}
	for _, fd := range fds {
		syscall.Close(fd)
	}
	return nil, errors.New("the message does not carry one open file, or this process has too many")
}
