// Package auth authenticates clients and checks their permissions against an auth file. The package
// is independent of HTTP and starts no goroutines.
//
// The file is TOML, with one [[entry]] for each group of clients:
//
//	[[entry]]
//	name = "ci"                  # unique; appears in errors and audit records
//	token_sha256 = "9f86d0…"     # or certificate = "admin", or network = "10.0.0.0/8"
//	may = ["read", "write"]      # any of read, write, admin, debug
//	topics = ["ci-*"]            # optional, for read and write; * matches any characters
//	not_after = 2027-12-31       # optional; in UTC unless it has a zone
//
// The entry named anonymous has no token, certificate or network, and applies to every client. A
// client gets the union of the permissions of all entries that match it.
package auth
