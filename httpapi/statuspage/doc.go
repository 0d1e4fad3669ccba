// Package statuspage serves the status page, which a browser gets at GET / of any replica.
//
// The page is one HTML document with its style and script inline, so it needs one request and no
// other machine. It polls /cluster/overview every second, and /lookup for an expanded topic. It is
// read-only, and only displays the assessment that package findings makes on the replica.
//
// Data from the network, such as the names of topics and hosts, is only ever inserted as text. The
// Content-Security-Policy allows only the page's own script and style, by their hashes.
package statuspage
