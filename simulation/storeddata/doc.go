// Package storeddata holds what the programs of earlier releases wrote to disk. Its tests check that this
// version opens all of it, with nothing lost.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// testdata has an archive for each release that changed a stored format. `make freeze-data TAG=v1.5.0`
// writes one, which is then never changed. Each directory in it holds the data paths r1, r2 and so on, and
// their [Content]:
//
//   - stopped: one replica after SIGTERM, its backup backup.snap and, since 1.0.0, the state file enroll-state
//   - killed: three replicas after SIGKILL, which since 1.5.0 have stored that they share their nsqds
//   - snapshot: one replica with a snapshot, and a few entries after it. Since 1.5.0, the snapshot holds a
//     pause and the topics of nsqds that have left
//   - hole: three replicas of 0.1.0, of which r3 has a hole in its log
package storeddata
