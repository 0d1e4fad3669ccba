// Package upgrade tests rolling upgrades from the last release, rollbacks to it, and the migration
// from nsqlookupd.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package upgrade
