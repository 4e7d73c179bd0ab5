package guard

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"
	"weak"

	"github.com/dlclark/regexp2"

	"warren/fsm/policy"
)

const (
	// patternTime limits the time of a pattern that needs backtracking, which may take forever.
	// The clock of regexp2 adds up to 200 ms.
	patternTime = 50 * time.Millisecond
	// maxPattern limits the bytes of a pattern, and its elements with repeats written out.
	maxPattern = 16 << 10
	// smallPattern is the most elements of a pattern that stays compiled.
	smallPattern = 512
	// shortName is the most bytes of a name or routing key in AMQP.
	shortName = 255
)

// A lazyPattern is compiled when it is used. Only a small one without backtracking stays compiled.
// The garbage collector may take the others, because no limit counts their memory.
type lazyPattern struct {
	text string

	mu   sync.Mutex
	kept *pattern
	last weak.Pointer[pattern]
}

// get returns the compiled pattern. An invalid one matches nothing: patterns were checked when they
// were set, but the value of a variable can make one invalid.
func (l *lazyPattern) get() *pattern {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.kept != nil {
		return l.kept
	}
	if p := l.last.Value(); p != nil {
		return p
	}
	p, err := compile(l.text)
	switch {
	case err != nil:
		p = new(pattern)
		l.kept = p
	case p.slow == nil && policy.Elements(l.text) <= smallPattern:
		l.kept = p
	default:
		l.last = weak.Make(p)
	}
	return p
}

// fits is pattern.fits. regexp2 keeps the stack of its longest match, which has megabytes after a
// long MQTT topic. So such a match ends the use of the compiled pattern.
func (l *lazyPattern) fits(name string) bool {
	p := l.get()
	if p.slow != nil && len(name) > shortName {
		l.mu.Lock()
		l.last = weak.Pointer[pattern]{}
		l.mu.Unlock()
	}
	return p.fits(name)
}

// A pattern is a regular expression of a permission. RabbitMQ uses Perl's syntax. Most patterns
// work with RE2, which takes linear time; those with lookarounds or backreferences are matched by
// backtracking.
type pattern struct {
	fast *regexp.Regexp
	slow *regexp2.Regexp
	all  bool // it is a usual spelling of "everything"
}

// compile compiles a pattern. An empty one matches only the empty name, as in RabbitMQ.
func compile(text string) (*pattern, error) {
	if text == "" {
		text = "^$"
	}
	if len(text) > maxPattern || policy.Elements(text) > maxPattern {
		return nil, fmt.Errorf("it exceeds the limit of %d bytes, or elements with repeats written out", maxPattern)
	}
	fast, err := regexp.Compile(text)
	if err == nil {
		return &pattern{fast: fast, all: strings.TrimSuffix(strings.TrimPrefix(text, "^"), "$") == ".*"}, nil
	}
	slow, slowErr := regexp2.Compile(text, regexp2.None)
	if slowErr != nil {
		return nil, err
	}
	slow.MatchTimeout = patternTime
	return &pattern{slow: slow}, nil
}

// fits reports whether the pattern matches a part of the name. A pattern that takes too long does
// not.
func (p *pattern) fits(name string) bool {
	if p.fast != nil {
		return p.fast.MatchString(name)
	}
	if p.slow == nil {
		return false
	}
	ok, err := p.slow.MatchString(name)
	return ok && err == nil
}

// literal returns a pattern that matches only the value of a variable, also inside a character
// class. A value that would be a wildcard in a binding key matches nothing.
func literal(value string) string {
	if strings.ContainsAny(value, "*#") {
		return `[^\s\S]`
	}
	var b strings.Builder
	for _, r := range value {
		if r < utf8.RuneSelf && !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			fmt.Fprintf(&b, `\x%02x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
