// Command documents writes the documentation to a directory, in the layout of
// /usr/share/doc/raftlookupd.
package main

import (
	"fmt"
	"os"

	"github.com/raftlookupd/raftlookupd/deploy/release/documents"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr,
			"Usage: documents FOLDER\n\nIt must run in the root of the repository. make install does that.")
		os.Exit(2)
	}
	files, err := documents.Installed(".")
	if err == nil {
		err = documents.Write(os.Args[1], files)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "documents:", err)
		os.Exit(1)
	}
}
