package version

import (
	"runtime"
	"runtime/debug"
	"strings"
)

// Binary is the version of raftlookupd and lookupctl, as semver without a leading v.
const Binary = "0.4.0"

// NSQLookupd is the version of nsqlookupd whose protocols raftlookupd speaks. /info and the answer to IDENTIFY contain
// it, because clients choose routes by it. For example, nsqadmin up to 0.3.8 sends a version below 0.2.29 requests for
// routes that nsqlookupd 1.0 has dropped.
const NSQLookupd = "1.3.0"

// String returns the line that -version prints, in the format of nsqio/nsq, internal/version.
func String(app string) string {
	info, _ := debug.ReadBuildInfo()
	return app + " v" + built(info) + " (built w/" + runtime.Version() + ")"
}

// built returns the version that `go install …@version` has built, which may be one between two
// releases. It returns Binary for programs that were built from a checkout.
func built(info *debug.BuildInfo) string {
	if info == nil || info.Main.Version == "" || info.Main.Version == "(devel)" || info.Main.Sum == "" {
		return Binary
	}
	return strings.TrimPrefix(info.Main.Version, "v")
}
