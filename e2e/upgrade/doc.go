// Package upgrade tests raftlookupd against its earlier releases: rolling upgrades and rollbacks,
// old backups, old versions of lookupctl and old settings. It also tests the migration from
// nsqlookupd.
package upgrade
