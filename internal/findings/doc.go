// Package findings diagnoses a cluster. Each finding states what is wrong, what the impact is and how
// to fix it.
//
// Every replica publishes a Report about itself, and passes all the reports that it knows to the Of
// function. All replicas therefore show the same findings in /cluster/status. The console,
// lookupctl, the metrics and the log only present these findings and make no diagnosis of their
// own. One root cause produces one finding: a replica that is unreachable because its certificate
// has expired is not also reported as down.
//
// To add a kind of finding, list it in Kinds and then either add a check to the Of function or have
// a component raise a Condition. ErrorLog reports repeated errors that no check or condition
// covers, and Tracker records when each finding first appeared.
//
// # Wording
//
// A finding's What field is a headline, optionally followed by a colon and details; see Headline.
// The Why and Do fields consist of lowercase clauses separated by semicolons. Each clause is
// displayed as a sentence, so it must stand on its own: it states one idea and names its subject.
// In Do, a command is enclosed in backticks and follows the clause that says where or why to run
// it.
//
// The Of function contacts no replica and reads no clock. The package starts no goroutines.
package findings
