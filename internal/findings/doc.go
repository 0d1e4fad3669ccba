// Package findings diagnoses a cluster. Each finding states what is wrong, what the impact is and how
// to fix it.
//
// Every replica publishes a diag.Report about itself, and passes all the reports that it knows to Diagnose.
// Replicas that can reach each other therefore agree on the findings in /cluster/status, apart from the
// few that are about the responding replica alone. The console, the metrics and the log present these
// findings. lookupctl doctor adds checks of its own, of the deployment and of the machine where it runs.
//
// The checks run from causes to symptoms, and skip a replica whose fault is explained: a replica that is
// unreachable because its certificate has expired is not also reported as down.
//
// Diagnose also gathers the facts from which package health gives its verdict on each member. WhyUnsafe
// decides from those verdicts, and from the partitions between voters, whether the cluster can afford
// to stop something. It does not check which nsqds depend on a replica; lookupctl can-restart does.
//
// To add a kind of finding, give it a row in the table of package diag, and then either add a check to
// runChecks or have a component raise a diag.Condition. ErrorLog reports repeated errors that no check or
// condition covers, and Tracker records when each finding first appeared.
//
// # Wording
//
// A finding's What field is a headline, optionally followed by a colon and details; see Headline.
// The Why and Do fields consist of lowercase clauses separated by semicolons. Each clause is
// displayed as a sentence, so it must stand on its own: it states one idea and names its subject.
// In Do, a command is enclosed in backticks and follows the clause that says where or why to run
// it.
//
// Diagnose contacts no replica and reads no clock. The package starts no goroutines.
package findings
