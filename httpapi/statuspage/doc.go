// Package statuspage serves the page that a browser gets at GET / of a replica. It is for operators who were paged.
//
// The page is one HTML document with its style and its script inside, so that it needs one request
// and no other machine. It asks /cluster/overview each second, and /lookup for a topic that is
// open. It changes nothing, and judges nothing: package findings says in the replica what is wrong.
//
// What comes from the network, such as the names of topics and hosts, is only ever set as text. The page's
// Content-Security-Policy allows only its own script and style, by their hashes.
package statuspage
