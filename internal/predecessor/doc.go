// Package predecessor handles the nsqlookupds that a cluster replaces in place, machine by machine.
//
// A Finder probes the machines of -join. A Migration repeats that while replicas are missing, and
// acts on the result: it lets the first replica form the cluster alone, copies the topics and
// channels of the nsqlookupds, and detects data left by an attempt that was rolled back.
//
// These decisions rest on one fact: a replica holds the HTTP port of the nsqlookupd that it
// replaced. If replica A has seen an nsqlookupd on B's machine since A started, then B started
// later, and cannot have seen one on A's machine. So at most one running replica is the first, and
// two replicas never both give way to each other.
//
// Migration.Run owns the package's goroutines.
package predecessor
