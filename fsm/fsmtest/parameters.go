package fsmtest

import (
	"fmt"
	"strconv"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/limit"
)

// parameterMakers build the commands of a script on parameters.
var parameterMakers = map[string]func(l *line) command.Command{
	"put-parameter": func(l *line) command.Command {
		return &command.ParameterPut{VHost: l.vhost(), Component: l.word(), Name: l.word(), Value: l.word()}
	},
	"clear-parameter": func(l *line) command.Command {
		return &command.ParameterClear{VHost: l.vhost(), Component: l.word(), Name: l.word()}
	},
	"store-bookmark": func(l *line) command.Command {
		return &command.BookmarkStore{
			VHost: l.vhost(), Component: l.word(), Name: l.word(), Bookmark: bookmark(l.number()), Previous: bookmark(l.option("previous", 0)),
		}
	},
	"put-global": func(l *line) command.Command {
		return &command.GlobalParameterPut{Name: l.word(), Value: l.word(), IfMissing: l.flag("if-missing")}
	},
	"put-global-string": func(l *line) command.Command {
		return &command.GlobalParameterPut{Name: l.word(), Value: strconv.Quote(l.word())}
	},
	"clear-global": func(l *line) command.Command { return &command.GlobalParameterClear{Name: l.word()} },
}

// bookmark returns a bookmark whose fields differ, or the zero value for 0.
func bookmark(n uint64) command.Bookmark {
	return command.Bookmark{Source: n, Digest: 2 * n, Next: -int64(n), End: 3 * int64(n)}
}

func dumpParameters(b *strings.Builder, all []fsm.Parameter, what string) {
	for _, p := range all {
		fmt.Fprintf(b, "%s %s/%s = %s\n", what, p.Component, p.Name, p.Value)
		if p.Bookmark != (command.Bookmark{}) {
			fmt.Fprintf(b, "    bookmark %v\n", p.Bookmark)
		}
	}
}

// parameter makes a command on parameters.
func (g *Generator) parameter() command.Command {
	component, name, value := g.pick("shovel", "federation-upstream", ""), g.pick("p", "q", "r"), g.pick("1", "{}", `"text"`)
	if g.chance(20) {
		name, value = command.GlobalConsumerTimeout, g.pick("0", "20", "90", "soon")
	} else if g.chance(20) {
		name, value = command.GlobalEventVHost, strconv.Quote(g.vhost())
	} else if g.chance(15) {
		name, value = command.GlobalQueueType, g.pick(`"quorum"`, `"classic"`, `"odd"`)
	} else if g.chance(50) {
		low := [...]limit.ID{limit.CommandCost, limit.CommandCost, limit.RoutingKeys, limit.DeadLetterCopies, limit.Unacked,
			limit.OfflineQoS0, limit.OfflineMessages, limit.QoS0Messages}
		return &command.GlobalParameterPut{Name: limit.All[low[g.r.IntN(len(low))]].Name, Value: g.pick("1", "1", "3")}
	}
	switch g.r.IntN(5) {
	case 4:
		return &command.BookmarkStore{
			VHost: g.vhost(), Component: component, Name: name, Bookmark: bookmark(g.r.Uint64N(3)), Previous: bookmark(g.r.Uint64N(2)),
		}
	case 0:
		return &command.ParameterClear{VHost: g.vhost(), Component: component, Name: name}
	case 1:
		return &command.GlobalParameterPut{Name: name, Value: value, IfMissing: g.chance(30)}
	case 2:
		return &command.GlobalParameterClear{Name: name}
	default:
		author := command.Author{Name: g.pick("", "ann"), Administrator: g.chance(50), Loopback: g.chance(50)}
		return &command.ParameterPut{VHost: g.vhost(), Component: component, Name: name, Value: value, Author: author}
	}
}
