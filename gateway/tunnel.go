package gateway

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"
)

// tunnel answers the CONNECT of a client that uses the gateway as its proxy. It dials nothing: the plain requests that
// the client then sends are for this gateway. net/http would close the connection, so it is taken over, and given back
// to the server as a new one.
func tunnel(w http.ResponseWriter, r *http.Request) {
	server, ok := r.Context().Value(http.ServerContextKey).(*http.Server)
	if !ok || r.ProtoMajor != 1 {
		http.Error(w, "a tunnel needs HTTP/1", http.StatusMethodNotAllowed)
		return
	}
	conn, early, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, "open a tunnel: "+err.Error(), http.StatusMethodNotAllowed)
		return
	}

	// A client must await the answer, so bytes before it end the connection.
	once := &tunnelListener{conn: conn}
	defer once.Close()
	if _, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n"); err == nil && early.Reader.Buffered() == 0 {
		_ = server.Serve(once) // it returns at the second Accept, and the connection lives on
	}
}

// tunnelListener accepts one connection. It is for one call of Serve.
type tunnelListener struct {
	conn     net.Conn
	accepted atomic.Bool
}

func (l *tunnelListener) Accept() (net.Conn, error) {
	if l.accepted.Swap(true) {
		return nil, net.ErrClosed
	}
	return l.conn, nil
}

// Close closes the connection, unless the server has it.
func (l *tunnelListener) Close() error {
	if l.accepted.Swap(true) {
		return nil
	}
	return l.conn.Close()
}

func (l *tunnelListener) Addr() net.Addr { return l.conn.LocalAddr() }
