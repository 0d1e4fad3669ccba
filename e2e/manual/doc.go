// Package manual runs the procedures in docs/ and checks that they have the documented results.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The tests execute the sh blocks of the pages as written, on a site of simulated machines. A machine
// has its own host name, network address, processes, /etc and /var. The scripts in testdata/bin stand
// in for ssh, sudo, apt, dpkg-deb, install and systemctl, and the service runs from the real unit files as an
// unprivileged user. Like every test that uses a network lab, these tests need root.
//
// The security procedures run on ordinary machines, whose hostnames are in no certificate and whose
// names have IPv4 and IPv6 addresses. nsqd has no CA, and consumers use the HAProxy example.
//
// With E2E_LONG=1, installing, enrolling and replacing also run on cloud machines, whose hostnames only
// they can resolve.
//
// After each block, a declared topic gets its first message, which must reach the topic's channel. With
// E2E_LONG=1, each block runs twice, and so does each recipe as a whole. A repetition must change no
// setting or credential. A recipe that cannot be repeated must refuse.
//
// TestLifecycle chains the procedures on one cluster, whose machines boot a real Debian and install the
// real packages. It takes a quarter of an hour, and runs only with E2E_LONG=1.
//
// Checks rely on exit codes and JSON output, never on the wording of a message.
package manual
