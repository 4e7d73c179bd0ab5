// Package release names the version of a build.
package release

// next is the release that this source leads to: the first heading of CHANGELOG.md.
const next = "0.1.0"

// commit is set by the linker, if the build knows it.
var commit string

// Version returns the version that the linker has stamped. Without one it returns a development
// version, such as 0.1.0-dev+14a59b3.
func Version(stamped string) string {
	switch {
	case stamped != "":
		return stamped
	case commit != "":
		return next + "-dev+" + commit
	}
	return next + "-dev"
}
