// Package limits enforces -max-topics, -max-channels-per-topic, -max-registrations-per-nsqd and the
// memory limit of the process.
//
// The registry cannot enforce these limits, because they are flags of each replica, and the result of
// applying an entry must not depend on flags. A Limiter therefore reserves a name before the change is
// queued. The name is first reserved in this replica's ledger. If the name is new, it is then also
// reserved in the leader's ledger, which sees the new names of all replicas. If the leader does not
// respond in time, the local check alone decides.
//
// The memory limit is checked only locally. A new name is rejected if both an estimate of the registry's
// size and the live heap have reached the budget, which leaves room to restart, to serve a second copy of
// the registry, and to delete names. A name that exists is always admitted, so that nsqds can reconnect
// to a full replica.
//
// An nsqd registers each name once per connection, and ignores the response. The Limiter therefore closes
// the connection of a rejected nsqd as soon as there is room, and raises a finding until then.
package limits
