// Package defaults describes the users, operator policies and limits that a new vhost gets if its
// name matches a pattern. The node that creates the vhost proposes them as ordinary commands, so the
// state machine never depends on a node's settings.
package defaults

import "regexp"

// A Set holds all defaults of a node.
type Set struct {
	Users    []User
	Policies []Policy
	Limits   []Limits // only the first match applies
}

// A User is created if it is missing, and gets permissions in the vhost. An existing user keeps its
// password and tags.
type User struct {
	VHosts                 *regexp.Regexp
	Name                   string
	Password               string // empty: the user cannot log in with a password
	Tags                   []string
	Configure, Write, Read string
}

// A Policy is an operator policy with priority 0.
type Policy struct {
	VHosts                 *regexp.Regexp
	Name, Pattern, ApplyTo string
	Definition             map[string]int64
}

// Limits are the limits of a vhost, by name.
type Limits struct {
	VHosts *regexp.Regexp
	Values map[string]int64
}

// For returns the defaults that apply to a vhost.
func (s *Set) For(vhost string) (match Set) {
	for _, u := range s.Users {
		if u.VHosts.MatchString(vhost) {
			match.Users = append(match.Users, u)
		}
	}
	for _, p := range s.Policies {
		if p.VHosts.MatchString(vhost) {
			match.Policies = append(match.Policies, p)
		}
	}
	for _, l := range s.Limits {
		if match.Limits == nil && l.VHosts.MatchString(vhost) {
			match.Limits = []Limits{l}
		}
	}
	return match
}

// Empty reports whether the set has no defaults.
func (s *Set) Empty() bool { return len(s.Users)+len(s.Policies)+len(s.Limits) == 0 }
