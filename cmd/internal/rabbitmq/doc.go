package rabbitmq

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
)

//go:embed compose.md
var page string

// Markdown returns docs/compose.md: what works in the image that replaces RabbitMQ's, with all keys
// of its configuration.
func Markdown() string {
	const plugin = "plugin "
	var settings, unneeded, refused, limited, plugins table
	for i := range rules {
		r := &rules[i]
		for _, key := range r.keys() {
			switch name, isPlugin := strings.CutPrefix(key, plugin); {
			case isPlugin:
				plugins.add(name, r.effect)
			case r.flag != "":
				settings.add(name, "`--"+r.flag+"`")
			case r.tunes != "":
				unneeded.add(name, r.tunes)
			case r.refuse != "":
				refused.add(name, supported(r.same)+" | "+r.refuse)
			case r.effect != "":
				limited.add(name, supported(r.same)+" | "+r.effect)
			}
		}
	}
	var defaults table
	for _, family := range []string{usersKey, policiesKey, limitsKey} {
		defaults.add(family+"ID.FIELD", supported(strings.Join(slices.Sorted(maps.Keys(defaultFields[family])), " ")))
	}
	var honoured, warned table
	for _, v := range bitnamiVariables {
		switch {
		case v.official != "":
			honoured.add(envPrefix+v.name, "`"+envPrefix+v.official+"`")
		case v.key != "":
			honoured.add(envPrefix+v.name, "`"+v.key+"`")
		default:
			warned.add(envPrefix+v.name, supported(v.same)+" | "+v.effect)
		}
	}
	return strings.NewReplacer(
		"{{bitnami}}\n", honoured.String(),
		"{{bitnami warnings}}\n", warned.String(),
		"{{settings}}\n", settings.String(),
		"{{unneeded}}\n", unneeded.String(),
		"{{refused}}\n", refused.String(),
		"{{defaults}}\n", defaults.String(),
		"{{limited}}\n", limited.String(),
		"{{plugins}}\n", plugins.String(),
	).Replace(page)
}

// supported formats the values of rule.same.
func supported(same string) string {
	if same == "" {
		return "–"
	}
	return "`" + strings.Join(strings.Fields(same), "`, `") + "`"
}

// A table has a row for each outcome, which begins with all keys that have it.
type table struct {
	outcomes []string
	keys     map[string][]string // by outcome
}

func (t *table) add(key, outcome string) {
	if t.keys == nil {
		t.keys = map[string][]string{}
	}
	if t.keys[outcome] == nil {
		t.outcomes = append(t.outcomes, outcome)
	}
	t.keys[outcome] = append(t.keys[outcome], "`"+key+"`")
}

func (t *table) String() string {
	var b strings.Builder
	for _, outcome := range t.outcomes {
		b.WriteString("| " + strings.Join(t.keys[outcome], ", ") + " | " + outcome + " |\n")
	}
	return b.String()
}
