// Package fsm holds the registry of topics, channels, sessions, producers and tombstones. It is the state
// machine that the Raft log drives.
//
// AppendEntry and EncodeCommands encode Changes into a log entry. Registry.Apply applies it. State
// answers reads, and Head describes the registry where no topics are needed. State.WriteTo and
// Registry.Restore write and read a snapshot.
//
// The package knows nothing of time, network, disk or Raft. Its callers decide when an nsqd is inactive, a
// tombstone old or a replica lost, and send the decision as an entry. They check names from clients (with
// ValidName), and they number, queue and repeat the changes of a journal. The package does not log: an Event
// reports what the rest of the program has to act on.
//
// # Concurrency
//
// The package starts no goroutine. Only one goroutine at a time may call Apply, ApplyAt and Restore. Any goroutine may
// call all other functions at any time, and may keep a State.
//
// WriteTo and Restore block as their writer or reader does. All other functions block only for
// short locks. State may have to wait for the entry that is being applied, unless that is a long
// one.
//
// # Guarantees
//
//   - The same entries give the same registry on every replica: fingerprint, snapshot and listings are equal byte
//     for byte at one index. Outcomes and events are equal too, except Diverged, which depends on how many
//     fingerprints a replica remembers. It does not matter whether a replica applied every entry or restored a
//     snapshot in between.
//   - A State never changes, and contains an entry entirely or not at all.
//   - A session ends only in three cases: its nsqd has ended it, another session of its producer replaces it, or
//     the leader drops exactly that group of orphans. A detached session stays listed until then, whatever
//     happens to its replica.
//   - In format 0 of log entries everything equals release 0.1.0, byte for byte.
//   - Each change of a journal is applied once and in order, however often it arrives. A refused entry changes
//     nothing but the index.
//   - No input, as an entry or as a snapshot, causes a panic or allocates far more than its size. Apply fails only with
//     ErrCorrupt or ErrTooNew, and Restore with these or its reader's error. The registry is then unchanged.
//   - A watcher that calls Watch and then reads the state misses no change.
package fsm
