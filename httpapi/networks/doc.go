// Package networks adapts /lookup, /nodes and /publishers to each client's network. It lists the
// nearest nsqds first and translates their addresses for clients behind a NAT. It starts no
// goroutines.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The package is configured by a networks file, which is TOML with one table per network:
//
//	["10.1.0.0/16"]                           # clients and nsqds in this network
//	zone = "a"
//	region = "eu"
//
//	["0.0.0.0/0"]                             # all other IPv4 clients come through a NAT
//	zone = "office"
//	["0.0.0.0/0".addresses]                   # announced address = reachable address
//	"10.1.0.5:4150" = "nsq.example.com:14150"
//	"10.1.0.5:4151" = "nsq.example.com:14151"
//	"10.1.0.6" = "nsq6.example.com"           # both ports stay the same
//
// If several networks contain an address, the smallest one applies.
package networks
