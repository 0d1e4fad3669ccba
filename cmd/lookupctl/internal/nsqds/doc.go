// Package nsqds does lookupctl's work on nsqds: it finds the one that a name means, creates the
// channels that they lack, waits for a drained one to empty, and prepares their enrollment. It knows
// nothing of commands or flags.
package nsqds
