// Package predecessor handles the nsqlookupds that a cluster replaces in place, machine by machine.
//
// A Finder probes the machines listed in -join. A Migration repeats the probes while replicas are
// missing, and acts on the results: the Migration lets the first replica form the cluster alone,
// copies the topics and channels of the nsqlookupds, and detects data left by an earlier migration
// that was rolled back.
//
// These decisions rely on the fact that a replica takes over the HTTP port of the nsqlookupd that
// it replaces. If replica A has seen an nsqlookupd on B's machine since A started, then B started
// later, and B therefore cannot have seen an nsqlookupd on A's machine. It follows that at most one
// running replica considers itself the first to be migrated. It also follows that two replicas
// never both abandon their own cluster to join the other's.
//
// Migration.Run owns the package's goroutines.
package predecessor
