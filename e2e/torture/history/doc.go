// Package history defines the records of a torture run: the clients' requests and responses, the
// replicas' reports, and the faults.
//
// A result directory has one JSON Lines file per kind of record, such as operations.jsonl and
// faults.jsonl, which package check verifies. This package imports nothing from raftlookupd.
package history
