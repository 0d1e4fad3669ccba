// Package release builds the artifacts of a release: an archive for each platform, deb and rpm
// packages, the license texts, a software bill of materials (SBOM) and checksums. `make dist` runs
// it.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Builds are reproducible: the same commit and Go version produce the same bytes on any machine.
// All files therefore carry the time of the commit, and none contains a local path or hostname.
//
// The tests install, upgrade and remove the packages in a Debian container that runs systemd. They
// need root, mmdebstrap and systemd-nspawn.
package release
