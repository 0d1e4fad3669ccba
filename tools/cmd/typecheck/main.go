// Command typecheck reports compile errors for the current GOOS, tests included. It type-checks
// dependencies from source, which takes seconds where a cold go vet needs minutes to compile them.
package main

import (
	"log"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	all := packages.NeedName | packages.NeedImports | packages.NeedDeps |
		packages.NeedTypes | packages.NeedSyntax | packages.NeedTypesInfo
	found, err := packages.Load(&packages.Config{Mode: all, Tests: true}, "./...")
	if err != nil {
		log.Fatal(err)
	}
	var broken []packages.Error
	for _, p := range found {
		broken = append(broken, p.Errors...)
	}
	for _, err := range broken {
		log.Print(err)
	}
	if len(broken) > 0 {
		log.Fatal("typecheck: this does not compile")
	}
}
