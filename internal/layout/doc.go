// Package layout holds tests of the project's structure. It has no code of its own. A sample that
// breaks the rule tests each rule.
//
//	edges_test.go      which package may import which
//	picture_test.go    the graph in DESIGN.md shows real imports
//	purity_test.go     fsm has no side effects, and no loop over a map whose order matters
//	source_test.go     forbidden calls such as time.Sleep in a test
//	clock_test.go      a clock that is set back decides nothing
//	workflows_test.go  workflows call targets of the Makefile, and have the steps of .ci/run
//
// These are tests, and not the configuration of a linter, so that the rules hold wherever `go test`
// runs. What breaks a rule for a good reason says so in a comment, as in `order does not matter:
// why` and `wall clock: why`.
package layout
