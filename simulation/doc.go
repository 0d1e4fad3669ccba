// Package simulation runs whole raftlookupd clusters in virtual time, for tests.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Run creates a World inside a testing/synctest bubble. Each Replica in it is the real daemon, configured by a real
// command line, with real files in a temporary directory. Only its host.Host is simulated: the network comes from
// the simnet package, and syncs go through a Disk. A test acts as users do, through a Client, an Nsqd, a Session or
// lookupctl, and injects faults into the network, the disks and the processes:
//
//	simulation.Run(t, 1, func(w *simulation.World) {
//		c := w.StartCluster(3)
//		old := c.AwaitLeader()
//		old.Kill()
//		w.Must(c.AwaitLeader().Post("/topic/create?topic=orders"))
//		w.Must(old.Start())
//		w.Await("the cluster recovers", c.Healthy)
//	})
//
// Besides what the test checks, a simulation fails if virtual time stops, if an HTTP handler panics, if a goroutine
// outlives the simulation, or if a daemon stops cleanly but leaves a socket open. README.md lists what is not
// simulated.
package simulation
