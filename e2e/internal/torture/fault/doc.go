// Package fault injects faults into a fleet and heals them.
//
// Draw picks a random fault of a given kind, including its victims and duration. Fault.Begin
// injects it and returns a function that ends it. No goroutine outlives the fault that started it.
package fault
