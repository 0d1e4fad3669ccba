// Package manual runs the procedures in docs/ and checks that they have the documented results.
package manual
