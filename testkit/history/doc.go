// Package history defines the records of a torture run or a simulation: the clients' requests and
// responses, the replicas' reports, and the faults. The check package verifies these records.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// A result directory has one JSON Lines file per kind of record, such as operations.jsonl and
// faults.jsonl. This package imports nothing from raftlookupd.
package history
