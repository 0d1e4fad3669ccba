package auth

import "time"

// expiryNotice is how long before its end an entry counts as expiring.
const expiryNotice = 7 * 24 * time.Hour

// Expiring describes the entries that are valid now but expire within a week. The first list holds the
// entries that match clients without credentials, such as nsqds, and the second all others.
func (f *File) Expiring(now time.Time) (networks, credentials []string) {
	for _, e := range *f.Current() {
		if left := e.NotAfter.Sub(now); left < 0 || left > expiryNotice {
			continue
		}
		text := e.Name + " at " + e.NotAfter.UTC().Format("2006-01-02 15:04 UTC")
		if e.Network != "" || e.Name == Anonymous {
			networks = append(networks, text)
		} else {
			credentials = append(credentials, text)
		}
	}
	return networks, credentials
}
