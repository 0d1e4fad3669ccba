package httpapi

import (
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// vanishTimeout is how long the client of a stream or a long poll may fail to acknowledge a heartbeat or
// a keepalive probe. With maxHeartbeat, it frees the slot of a vanished client within two minutes.
const vanishTimeout = 50 * time.Second

// enterWatch takes a slot in Config.Watches for a stream or a long poll that names the given number of
// topics. A refusal closes the connection, or a client that leaks requests would still use up descriptors.
func (s *Server) enterWatch(w http.ResponseWriter, r *http.Request, kind string, topics int) error {
	if err := s.cfg.Watches.Enter(kind, r.RemoteAddr, topics); err != nil {
		w.Header().Set("Connection", "close")
		return err
	}
	if conn := connOf(r); conn != nil {
		_ = host.SetUserTimeout(conn.Conn, vanishTimeout) // Without it, the kernel only gives up later.
	}
	return nil
}
