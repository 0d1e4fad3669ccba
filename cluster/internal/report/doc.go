// Package report collects the facts that package findings judges.
//
// Reporter gathers what this replica tells the others: its own state, the replicas that it sees
// restarting, and former peers that run in another cluster. Watcher combines the reports of all
// replicas with what the registry says about nsqds and topics.
//
// Reporter.Refresh and Watcher.Run must run periodically, and may block for DNS and for other
// replicas. No goroutine of the package outlives the call that started it.
package report
