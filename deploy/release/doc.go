// Package release makes the files of a release: archives of the programs for each platform,
// packages for Debian and for systems with RPM, the licences and the list of what the programs
// contain (SBOM), and checksums. `make dist` runs it.
//
// Two builds of one commit with one version of Go give the same bytes, wherever they run. So all
// files have the time of the commit, and nothing contains a path or a name of the machine.
//
// Its tests install, upgrade and remove the packages in a Debian whose systemd runs. They need
// root, mmdebstrap and systemd-nspawn.
package release
