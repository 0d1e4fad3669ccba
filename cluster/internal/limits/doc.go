// Package limits enforces -max-topics, -max-channels-per-topic and -max-registrations-per-nsqd.
//
// The registry cannot enforce these limits, because they are flags of each replica, and the result of
// applying an entry must not depend on flags. A Limiter therefore reserves a name before the change is
// queued. The name is first reserved in this replica's ledger. If the name is new, it is then also
// reserved in the leader's ledger, which sees the new names of all replicas. If the leader does not
// respond in time, the local check alone decides.
package limits
