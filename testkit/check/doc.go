// Package check verifies the records of a torture run or a simulation. Each invariant is a function
// from the records to the violations that they prove.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The package starts nothing and sends no requests, so a result can be checked again at any time. A
// check reports only what the records prove: a request that got no response may have had any
// allowed outcome. Each check has a test with records that violate its invariant.
package check
