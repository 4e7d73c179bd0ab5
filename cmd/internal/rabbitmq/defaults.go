package rabbitmq

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"warren/node/defaults"
)

// The keys of defaults for new vhosts continue with ID.FIELD.
const (
	usersKey    = "default_users."
	policiesKey = "default_policies.operator."
	limitsKey   = "default_limits.vhosts."
)

// defaultFields are the fields that each family of keys has, with a parser for numbers.
var defaultFields = map[string]map[string]func(string) (int64, error){
	usersKey: {"vhost_pattern": nil, "password": nil, "tags": nil, "configure": nil, "write": nil, "read": nil},
	policiesKey: {
		"vhost_pattern": nil, "queue_pattern": nil, "apply_to": nil,
		"expires": milliseconds, "message_ttl": milliseconds, "delivery_limit": positive,
		"max_length": positive, "max_length_bytes": byteSize, "max_in_memory_length": positive, "max_in_memory_bytes": byteSize,
		"classic_queues.queue_version": positive, "classic_queues.ha_mode": nil, "classic_queues.ha_params": nil, "classic_queues.ha_sync_mode": nil,
	},
	limitsKey: {"pattern": nil, "max_connections": positive, "max_queues": positive},
}

// A vhostRule collects the keys of one ID.
type vhostRule struct {
	vhosts  *regexp.Regexp
	texts   map[string]string // by field
	numbers map[string]int64  // by the name of the policy key or limit
}

var anyVHost = regexp.MustCompile("")

// vhostDefault reads one key of a default for new vhosts.
func vhostDefault(t *translation, part string, e entry) (err error) {
	family := strings.TrimSuffix(e.key, part)
	// A dot in a user name is written \.
	id, field, _ := strings.Cut(strings.ReplaceAll(part, `\.`, "\x00"), ".")
	parse, known := defaultFields[family][field]
	if !known || id == "" {
		return fmt.Errorf("the key must be %sID.FIELD, with one of the fields %s", family, strings.Join(slices.Sorted(maps.Keys(defaultFields[family])), ", "))
	}
	id = family + strings.ReplaceAll(id, "\x00", ".")
	r := t.vhostRules[id]
	if r == nil {
		r = &vhostRule{anyVHost, map[string]string{}, map[string]int64{}}
		t.vhostRules[id] = r
	}
	switch {
	case field == "vhost_pattern" || field == "pattern":
		r.vhosts, err = regexp.Compile(e.value)
	case strings.HasPrefix(field, "classic_queues.ha_"):
		t.unneeded = append(t.unneeded, e.key)
	case parse != nil:
		r.numbers[strings.ReplaceAll(strings.TrimPrefix(field, "classic_queues."), "_", "-")], err = parse(e.value)
	default:
		r.texts[field] = e.value
	}
	return err
}

// vhostDefaults returns the defaults, ordered by ID as in RabbitMQ.
func (t *translation) vhostDefaults() (set defaults.Set) {
	for _, id := range slices.Sorted(maps.Keys(t.vhostRules)) {
		r := t.vhostRules[id]
		pattern := func(field string) string {
			if text, given := r.texts[field]; given {
				return text
			}
			return ".*"
		}
		if name, ok := strings.CutPrefix(id, usersKey); ok {
			set.Users = append(set.Users, defaults.User{
				VHosts: r.vhosts, Name: name, Password: r.texts["password"],
				Tags:      strings.FieldsFunc(r.texts["tags"], func(c rune) bool { return c == ',' || c == ' ' }),
				Configure: pattern("configure"), Write: pattern("write"), Read: pattern("read"),
			})
		} else if name, ok := strings.CutPrefix(id, policiesKey); !ok {
			set.Limits = append(set.Limits, defaults.Limits{VHosts: r.vhosts, Values: r.numbers})
		} else if len(r.numbers) > 0 { // otherwise it has only keys of mirrored queues
			set.Policies = append(set.Policies, defaults.Policy{
				VHosts: r.vhosts, Name: name, Pattern: pattern("queue_pattern"), ApplyTo: cmp.Or(r.texts["apply_to"], "all"), Definition: r.numbers,
			})
		}
	}
	return set
}

func positive(s string) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n <= 0 {
		return 0, errors.New("must be a whole number above 0")
	}
	return n, nil
}

// byteSize reads a size of a policy, whose units are powers of 1024.
func byteSize(s string) (int64, error) {
	return sumOfUnits(strings.ToUpper(s), map[string]float64{"": 1, "KB": 1 << 10, "MB": 1 << 20, "GB": 1 << 30}, "a size, like 10MB")
}

func milliseconds(s string) (int64, error) {
	const day = 24 * 3600e3
	units := map[string]float64{"": 1, "ms": 1, "s": 1e3, "m": 60e3, "h": 3600e3, "d": day, "w": 7 * day, "f": 14 * day}
	return sumOfUnits(s, units, "a duration, like 1h30m")
}

var numberWithUnit = regexp.MustCompile(`^(\d+(?:\.\d+)?)([a-zA-Z]*)`)

func sumOfUnits(s string, units map[string]float64, what string) (int64, error) {
	sum := 0.0
	for {
		m := numberWithUnit.FindStringSubmatch(s)
		if m == nil || units[m[2]] == 0 {
			return 0, errors.New("must be " + what)
		}
		n, _ := strconv.ParseFloat(m[1], 64) // infinite if it is too large
		if sum += n * units[m[2]]; sum > 1<<53 {
			return 0, errors.New("is too large")
		}
		if s = s[len(m[0]):]; s == "" {
			return int64(sum), nil
		}
	}
}
