// Package findings decides what is wrong in a cluster, what that costs, and what to do.
//
// Every replica publishes a Report about itself, and passes all reports to Of, so all replicas show
// the same findings in /cluster/status. The status page, lookupctl, the metrics and the log present
// them in the same words, and judge nothing themselves. One cause gives one finding: a replica that
// is down because of its certificate is not also reported as down.
//
// A new kind of finding is a constant in Kinds, and either a check that Of calls or a Condition that
// a component raises. ErrorLog reports the repeated errors that neither of them covers. Tracker
// remembers since when each finding has lasted.
//
// Of contacts no replica and reads no clock. The package starts no goroutine.
package findings
