package platform

import "errors"

// ErrLocked is returned by Lock if another process holds the lock.
var ErrLocked = errors.New("locked by another process")

// Lacks returns what raftlookupd does not have on an operating system, given as in GOOS. It returns "" for Linux.
func Lacks(goos string) string {
	const noAcknowledgements = "the kernel does not tell which answers have arrived, so an nsqd that exits within 300 ms of one stays listed for the grace"
	switch goos {
	case "linux":
		return ""
	case "freebsd":
		return noAcknowledgements + "; /metrics needs a mounted linprocfs for the figures of the process"
	case "windows":
		return noAcknowledgements +
			"; new files get the rights of their folder, so deny other users the data path; to run as a service it needs a wrapper, such as WinSW"
	default:
		return noAcknowledgements
	}
}
