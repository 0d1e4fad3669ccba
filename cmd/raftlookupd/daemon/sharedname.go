package daemon

import "context"

// sharesName reports whether other replicas announce the same HTTP address as this one, as they do
// behind a load balancer. It blocks for up to half a second.
func (d *Daemon) sharesName() bool {
	status := d.replica.Status(context.Background())
	return status.SharesHTTPAddress(status.ID)
}
