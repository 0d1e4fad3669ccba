// Package sampler records what the console shows but the registry does not keep: the activity of the
// last hour, and the registrations that ended because an nsqd disconnected or a topic was deleted.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// A Sampler looks at its replica every five seconds, and adds no work to lookups or commits. What it
// records is local to the replica, is lost on a restart, and is limited to 720 samples, 100
// elections and 32,768 registrations. The Sampler also keeps the previous state of the registry
// until the next sample.
package sampler
