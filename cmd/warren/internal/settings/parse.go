package settings

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/node/certs"
)

// A setter parses the text of one setting and stores it in its field.
type setter = func(v *Values, text string) error

type durationField = time.Duration

func millis(n int) time.Duration  { return time.Duration(n) * time.Millisecond }
func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
func hours(n int) time.Duration   { return time.Duration(n) * time.Hour }

// field makes a setter of a parser.
func field[T any](at func(*Values) *T, parse func(string) (T, error)) setter {
	return func(v *Values, text string) error {
		x, err := parse(text)
		if err != nil {
			return err
		}
		*at(v) = x
		return nil
	}
}

func optional(at func(*Values) *string) setter {
	return field(at, func(s string) (string, error) { return s, nil })
}

func text(at func(*Values) *string) setter {
	return field(at, func(s string) (string, error) {
		if s == "" {
			return "", errors.New("must not be empty")
		}
		return s, nil
	})
}

func oneOf(at func(*Values) *string, names ...string) setter {
	return field(at, func(s string) (string, error) {
		for _, n := range names {
			if s == n {
				return s, nil
			}
		}
		return "", fmt.Errorf("must be %s", strings.Join(names, " or "))
	})
}

// optionalOneOf reads one of some names, or "".
func optionalOneOf(at func(*Values) *string, names ...string) setter {
	return func(v *Values, s string) error {
		if s == "" {
			return optional(at)(v, s)
		}
		return oneOf(at, names...)(v, s)
	}
}

func number(at func(*Values) *int, least, most int) setter {
	return field(at, func(s string) (int, error) {
		n, err := strconv.Atoi(s)
		if err != nil {
			return 0, errors.New("must be a whole number")
		}
		if n < least || n > most {
			return 0, fmt.Errorf("must be from %d to %d", least, most)
		}
		return n, nil
	})
}

func duration(at func(*Values) *durationField, least, most time.Duration) setter {
	return field(at, func(s string) (time.Duration, error) { return parseDuration(s, least, most) })
}

// wholeSeconds is for AMQP's heartbeat, which travels as a number of seconds.
func wholeSeconds(at func(*Values) *durationField, least, most time.Duration) setter {
	return field(at, func(s string) (time.Duration, error) {
		d, err := parseDuration(s, least, most)
		if err == nil && d%time.Second != 0 {
			return 0, errors.New("must be whole seconds")
		}
		return d, err
	})
}

func parseDuration(s string, least, most time.Duration) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, errors.New("must be a duration with its unit, like 500ms, 10s or 2m")
	}
	if d < least || d > most {
		return 0, fmt.Errorf("must be from %v to %v", least, most)
	}
	return d, nil
}

// timeout reads a duration. "" is 0, which keeps the present value, and 0 is -1, which means no
// timeout.
func timeout(at func(*Values) *durationField, most time.Duration) setter {
	return field(at, func(s string) (time.Duration, error) {
		if s == "" {
			return 0, nil
		}
		d, err := parseDuration(s, 0, most)
		switch {
		case err == nil && d == 0:
			return -1, nil
		case err == nil && d < time.Millisecond:
			return 0, errors.New("must be at least 1ms, or 0")
		}
		return d, err
	})
}

var sizeUnits = []struct {
	suffix string
	bytes  int64
}{
	{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40},
	{"kB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12},
}

func size(at func(*Values) *int64, least, most int64) setter {
	return field(at, func(s string) (int64, error) { return parseSize(s, least, most) })
}

func sizeInt(at func(*Values) *int, least, most int64) setter {
	return field(at, func(s string) (int, error) {
		n, err := parseSize(s, least, most)
		return int(n), err
	})
}

func parseSize(s string, least, most int64) (int64, error) {
	digits, unit := s, int64(1)
	for _, u := range sizeUnits {
		if rest, ok := strings.CutSuffix(s, u.suffix); ok {
			digits, unit = strings.TrimSpace(rest), u.bytes
			break
		}
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return 0, errors.New("must be a number of bytes, or one with kB, KiB, MB, MiB, GB or GiB")
	}
	if n < 0 || n > most/unit || n*unit < least {
		return 0, fmt.Errorf("must be from %d to %d bytes", least, most)
	}
	return n * unit, nil
}

// watermark reads a fraction of the memory, "0.6", or an amount, "2GB". A number without a unit is
// a fraction if it has a point or is at most 1.
func watermark(at func(*Values) *Watermark) setter {
	return field(at, parseWatermark)
}

// leastWatermark is the smallest useful amount, in bytes. An idle process uses more than a smaller
// one, so publishers would always be blocked, which is useful only in tests.
const leastWatermark = 1 << 20

func parseWatermark(s string) (Watermark, error) {
	if f, err := strconv.ParseFloat(s, 64); err == nil && (f <= 1 || strings.Contains(s, ".")) {
		if !(f > 0 && f <= 1) {
			return Watermark{}, errors.New("as a part of the memory it must be above 0 and at most 1")
		}
		return Watermark{Fraction: f}, nil
	}
	n, err := parseSize(s, leastWatermark, 1<<50)
	return Watermark{Bytes: n}, err
}

func address(at func(*Values) *string) setter {
	return field(at, func(s string) (string, error) { return s, checkAddress(s, false) })
}

func optionalAddress(at func(*Values) *string) setter {
	return field(at, func(s string) (string, error) {
		if s == "" {
			return "", nil
		}
		return s, checkAddress(s, true)
	})
}

// optionalListener reads an address to listen on, or "".
func optionalListener(at func(*Values) *string) setter {
	return field(at, func(s string) (string, error) {
		if s == "" {
			return "", nil
		}
		return s, checkAddress(s, false)
	})
}

func boolean(at func(*Values) *bool) setter {
	return field(at, func(s string) (bool, error) {
		switch s {
		case "true":
			return true, nil
		case "false":
			return false, nil
		}
		return false, errors.New("must be true or false")
	})
}

// checkAddress checks host:port. An address to dial needs both. One to listen on may omit the host,
// and port 0 means any free port.
func checkAddress(s string, dial bool) error {
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		return errors.New("must be HOST:PORT, like 10.0.0.7:7900 or [::1]:7900")
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return fmt.Errorf("%q is not a port number", port)
	}
	if dial && (host == "" || n == 0) {
		return errors.New("must have a host and a port, because others connect to it")
	}
	return nil
}

func list(at func(*Values) *[]string) setter {
	return field(at, func(s string) ([]string, error) { return splitList(s), nil })
}

func parseCiphers(s string) (ids []uint16, _ error) {
	for _, name := range splitList(s) {
		id, ok := certs.CipherSuite(name)
		if !ok {
			return nil, fmt.Errorf("%q is not a supported cipher suite of TLS 1.2, like ECDHE-RSA-AES256-GCM-SHA384", name)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// someOf reads a list of known names.
func someOf(at func(*Values) *[]string, names ...string) setter {
	return field(at, func(s string) ([]string, error) {
		all := splitList(s)
		for _, name := range all {
			if !slices.Contains(names, name) {
				return nil, fmt.Errorf("%q is not one of %s", name, strings.Join(names, ", "))
			}
		}
		return all, nil
	})
}

// parseNetworks reads a list of networks and single addresses.
func parseNetworks(s string) ([]netip.Prefix, error) {
	all := []netip.Prefix{}
	for _, text := range splitList(s) {
		network, _ := netip.ParsePrefix(text) // not valid after an error
		if addr, err := netip.ParseAddr(text); err == nil {
			network = netip.PrefixFrom(addr, addr.BitLen())
		}
		if !network.IsValid() || network.Addr().Is4In6() { // the latter would match no peer
			return nil, fmt.Errorf("%q must be an IP address or a network, like 10.0.0.5 or 10.0.1.0/24", text)
		}
		all = append(all, network)
	}
	return all, nil
}

var plainPath = regexp.MustCompile(`^(/[\w~-][\w.~-]*)*$`)

// parsePathPrefix adds the first slash if it is missing, and removes the last one.
func parsePathPrefix(s string) (string, error) {
	s = strings.TrimPrefix(s, "/")
	prefix := strings.TrimSuffix("/"+s, "/")
	if !plainPath.MatchString(prefix) {
		return "", errors.New("must be a path like /mq, of letters, digits and - . _ ~")
	}
	if first, _, _ := strings.Cut(s, "/"); slices.Contains([]string{"api", "ui", "health", "metrics", "ws"}, first) {
		return "", fmt.Errorf("must not begin with /%s, which the node serves itself", first)
	}
	return prefix, nil
}

// addresses reads a list of cluster addresses. One without a port gets the default port.
func addresses(at func(*Values) *[]string) setter {
	return field(at, func(s string) ([]string, error) {
		all := splitList(s)
		for i, a := range all {
			if host := strings.Trim(a, "[]"); !strings.Contains(a, ":") || net.ParseIP(host) != nil {
				all[i] = net.JoinHostPort(host, clusterPort)
			}
			if err := checkAddress(all[i], true); err != nil {
				return nil, fmt.Errorf("%q: %w", a, err)
			}
		}
		return all, nil
	})
}

// splitList splits at commas, and removes blanks around names and empty names. The result is never
// nil, so that an explicit empty list differs from a missing one.
func splitList(s string) []string {
	all := []string{}
	for _, part := range strings.Split(s, ",") {
		if part = strings.TrimSpace(part); part != "" {
			all = append(all, part)
		}
	}
	return all
}

var logLevels = map[string]slog.Level{
	"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
}

// LogLevel returns the log level with a name: debug, info, warn or error.
func LogLevel(name string) (slog.Level, error) {
	l, ok := logLevels[name]
	if !ok {
		return 0, errors.New("must be debug, info, warn or error")
	}
	return l, nil
}

func logLevel(v *Values, text string) (err error) {
	v.LogLevel, err = LogLevel(text)
	return err
}
