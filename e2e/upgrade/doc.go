// Package upgrade tests raftlookupd against its earlier releases: rolling upgrades and rollbacks,
// old backups, old versions of lookupctl and old settings. It also tests the migration from
// nsqlookupd.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package upgrade
