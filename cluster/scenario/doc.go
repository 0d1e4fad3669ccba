// Package scenario tests what a cluster promises to its users. Each file in testdata is a story of
// replicas and nsqds, one step a line. The package uses only what package cluster exports.
//
//	testdata/*.txt  the stories; a comment begins with #
//	steps_test.go   the sentences that a story may use, and what each does
//	world_test.go   the replicas and the network of a story
//	nsqds_test.go   its nsqds, and what the replicas list
//	topics_test.go  what the replicas hold, backups, and the order after a story
//
// Stories share a cluster of r1, r2 and r3, because starting one costs more than most stories do.
// After each story the cluster is put in order. A story that begins with "given" needs other
// settings, and gets a cluster of its own.
//
// "let x be the leader" names a replica, which the story calls x from then on. An action that must
// fail ends with ", but that is refused: " and words of the reason. Each expectation is awaited, so
// that no story depends on the speed of the machine.
package scenario
