package version

import (
	"runtime"
	"runtime/debug"
	"strings"
)

// Binary is the version of raftlookupd and lookupctl, as semver without a leading v.
const Binary = "1.6.0"

// NSQLookupd is the nsqlookupd version that raftlookupd reports in /info and in the IDENTIFY
// response. Clients use it to decide which routes to request. For example, if the version were
// below 0.2.29, nsqadmin 0.3.8 and earlier would request routes that nsqlookupd 1.0 removed.
const NSQLookupd = "1.3.0"

// String returns the line that -version prints, in the same format as the NSQ programs.
func String(app string) string {
	info, _ := debug.ReadBuildInfo()
	return app + " v" + built(info) + " (built w/" + runtime.Version() + ")"
}

// built returns the module version for a binary built with `go install …@version`, which may be a
// pseudo-version. For a binary built from a checkout, it returns Binary.
func built(info *debug.BuildInfo) string {
	if info == nil || info.Main.Version == "" || info.Main.Version == "(devel)" || info.Main.Sum == "" {
		return Binary
	}
	return strings.TrimPrefix(info.Main.Version, "v")
}
