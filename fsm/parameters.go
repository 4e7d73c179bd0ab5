package fsm

import (
	"cmp"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/sorted"
	"warren/fsm/limit"
)

// A parameterKey names a parameter within its vhost.
type parameterKey struct{ component, name string }

func (k parameterKey) compare(other parameterKey) int {
	return cmp.Or(cmp.Compare(k.component, other.component), cmp.Compare(k.name, other.name))
}

// sortedParameters returns the keys of parameters in order.
func sortedParameters(m map[parameterKey]Parameter) []parameterKey {
	keys := make([]parameterKey, 0, len(m))
	for k := range m { // sorted below
		keys = append(keys, k)
	}
	slices.SortFunc(keys, parameterKey.compare)
	return keys
}

// maxGlobals limits global parameters, because the machine stops while a snapshot sorts them.
const maxGlobals = 10_000

// ownGlobal reports whether the machine reads a global parameter. maxGlobals never refuses these.
func ownGlobal(name string) bool {
	_, isLimit := limit.Find(name)
	return isLimit || name == command.GlobalConsumerTimeout || name == command.GlobalEventVHost || name == command.GlobalQueueType
}

// applyToParameters carries out a command on parameters; false if cmd is none. The nodes check the
// values, because later versions may allow more.
func (m *Machine) applyToParameters(cmd command.Command, r *command.Result) bool {
	switch c := cmd.(type) {
	case *command.ParameterPut:
		r.Err = m.putParameter(c)
	case *command.ParameterClear:
		r.Err = m.clearParameter(c)
	case *command.BookmarkStore:
		r.Err = m.storeBookmark(c)
	case *command.GlobalParameterPut:
		if m.shared.Resumed() {
			m.awaitGlobal(c.Name)
		} else if _, ok := m.global[c.Name]; !ok && len(m.global) >= maxGlobals && !ownGlobal(c.Name) {
			r.Err = command.RefuseLimit(command.PreconditionFailed, "another global parameter exceeds the limit of %d", maxGlobals)
		} else if !ok || !c.IfMissing {
			m.global[c.Name] = c.Value
			m.parameterChanges++
			m.globalChanged(c.Name)
		}
	case *command.GlobalParameterClear:
		if m.shared.Resumed() {
			m.awaitGlobal(c.Name)
		} else if _, ok := m.global[c.Name]; !ok {
			r.Err = errNoParameter()
		} else {
			delete(m.global, c.Name)
			m.parameterChanges++
			m.globalChanged(c.Name)
		}
	default:
		return false
	}
	return true
}

func errNoParameter() *command.Error {
	return command.Refuse(command.NotFound, "Parameter does not exist")
}

func (m *Machine) putParameter(c *command.ParameterPut) *command.Error {
	v := m.vhosts[c.VHost]
	if v == nil {
		return errVHostMissing(c.VHost)
	}
	key := parameterKey{c.Component, c.Name}
	p := Parameter{c.Component, c.Name, c.Value, c.Author, v.parameters[key].Bookmark}
	growth := p.memory()
	if old, ok := v.parameters[key]; ok {
		growth -= old.memory()
	}
	if err := v.Account.AdmitTopology(growth, "parameter", c.Name); err != nil {
		return err
	}
	v.Account.AddEntities(growth)
	v.parameters[key] = p
	m.parameterChanges++
	m.shared.Happened(c.VHost, "parameter.set", "component", c.Component, "name", c.Name, "vhost", c.VHost)
	return nil
}

func (m *Machine) clearParameter(c *command.ParameterClear) *command.Error {
	v := m.vhosts[c.VHost]
	if v == nil {
		return errVHostMissing(c.VHost)
	}
	key := parameterKey{c.Component, c.Name}
	if _, ok := v.parameters[key]; !ok {
		return errNoParameter()
	}
	v.Account.AddEntities(-v.parameters[key].memory())
	delete(v.parameters, key)
	m.parameterChanges++
	m.shared.Happened(c.VHost, "parameter.cleared", "component", c.Component, "name", c.Name, "vhost", c.VHost)
	return nil
}

// storeBookmark emits no event and counts as no change of parameters: a shovel stores a bookmark
// for each batch of confirms.
func (m *Machine) storeBookmark(c *command.BookmarkStore) *command.Error {
	v := m.vhosts[c.VHost]
	if v == nil {
		return errVHostMissing(c.VHost)
	}
	key := parameterKey{c.Component, c.Name}
	p, ok := v.parameters[key]
	if !ok {
		return errNoParameter()
	}
	if c.Bookmark != (command.Bookmark{}) && p.Bookmark != c.Previous {
		return command.Refuse(command.ResourceLocked, "the bookmark has changed")
	}
	p.Bookmark = c.Bookmark
	v.parameters[key] = p
	return nil
}

// Bookmark returns the bookmark of a parameter, or the zero value.
func (m *Machine) Bookmark(vhost, component, name string) (b command.Bookmark) {
	if v := m.vhosts[vhost]; v != nil {
		b = v.parameters[parameterKey{component, name}].Bookmark
	}
	return b
}

// A Parameter is a runtime parameter. A global one has no Component and no Author.
type Parameter struct {
	Component, Name string
	Value           string // JSON
	Author          command.Author
	Bookmark        command.Bookmark
}

// Parameters returns the parameters of a vhost by component and name; none for an unknown vhost.
func (m *Machine) Parameters(vhost string) []Parameter {
	v := m.vhosts[vhost]
	if v == nil {
		return nil
	}
	var all []Parameter
	for _, k := range sortedParameters(v.parameters) {
		all = append(all, v.parameters[k])
	}
	return all
}

// Parameter returns the JSON of a parameter of a vhost.
func (m *Machine) Parameter(vhost, component, name string) (value string, ok bool) {
	var p Parameter
	if v := m.vhosts[vhost]; v != nil {
		p, ok = v.parameters[parameterKey{component, name}]
	}
	return p.Value, ok
}

// VHostsWith returns the names of the vhosts that have a parameter, sorted.
func (m *Machine) VHostsWith(component, name string) (all []string) {
	for _, v := range m.vhosts {
		if _, ok := v.parameters[parameterKey{component, name}]; ok {
			all = append(all, v.Name)
		}
	}
	slices.Sort(all)
	return all
}

// GlobalParameters returns the parameters of the cluster by name.
func (m *Machine) GlobalParameters() []Parameter {
	var all []Parameter
	for _, name := range sorted.Keys(m.global) {
		all = append(all, Parameter{Name: name, Value: m.global[name]})
	}
	return all
}

// GlobalParameter returns the JSON of a parameter of the cluster.
func (m *Machine) GlobalParameter(name string) (value string, ok bool) {
	value, ok = m.global[name]
	return value, ok
}

func writeParameters(m *Machine, w *encoding.Writer) {
	count := 0
	for _, name := range sorted.Keys(m.vhosts) {
		count += len(m.vhosts[name].parameters)
	}
	if count == 0 {
		return
	}
	w.Uint(uint64(count))
	for _, name := range sorted.Keys(m.vhosts) {
		if all := m.vhosts[name].parameters; len(all) > 0 {
			w.Later(laterParameters(name, all))
		}
	}
}

// laterParameters copies the parameters of a vhost. They are sorted when they are written.
func laterParameters(vhost string, parameters map[parameterKey]Parameter) encoding.Func {
	all := make([]Parameter, 0, len(parameters))
	for _, p := range parameters { // sorted below
		all = append(all, p)
	}
	return func(w *encoding.Writer) {
		slices.SortFunc(all, func(a, b Parameter) int {
			return parameterKey{a.Component, a.Name}.compare(parameterKey{b.Component, b.Name})
		})
		for _, p := range all {
			w.String(vhost)
			w.String(p.Component)
			w.String(p.Name)
			w.String(p.Value)
			w.String(p.Author.Name)
			w.Flags(p.Author.Administrator, p.Author.Loopback)
			w.Uint(p.Bookmark.Source)
			w.Uint(p.Bookmark.Digest)
			w.Uint(uint64(p.Bookmark.Next))
			w.Uint(uint64(p.Bookmark.End))
		}
	}
}

func readParameters(l *loader, r *encoding.Reader) {
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		vhost, key, value := r.String(), parameterKey{r.String(), r.String()}, r.String()
		name, flags := r.String(), r.Flags(3)
		author := command.Author{Name: name, Administrator: flags&1 != 0, Loopback: flags&2 != 0}
		bookmark := command.Bookmark{Source: r.Uint(), Digest: r.Uint(), Next: int64(r.Uint()), End: int64(r.Uint())}
		v := l.vhosts[vhost]
		if r.Err() != nil {
			return
		}
		if v == nil {
			r.Fail("parameter %q is of vhost %q, which is not there", key.name, vhost)
			return
		}
		if _, ok := v.parameters[key]; ok {
			r.Fail("parameter %q comes twice", key.name)
			return
		}
		p := Parameter{key.component, key.name, value, author, bookmark}
		v.Account.AddEntities(p.memory())
		v.parameters[key] = p
	}
}

func writeGlobals(m *Machine, w *encoding.Writer) {
	if len(m.global) == 0 {
		return
	}
	w.Uint(uint64(len(m.global)))
	for _, p := range m.GlobalParameters() {
		w.String(p.Name)
		w.String(p.Value)
	}
}

func readGlobals(l *loader, r *encoding.Reader) {
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		name, value := r.String(), r.String()
		if _, ok := l.state.global[name]; ok {
			r.Fail("global parameter %q comes twice", name)
			return
		}
		l.state.global[name] = value
	}
}
