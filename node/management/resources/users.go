package resources

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"warren/fsm"
	"warren/fsm/access"
	"warren/fsm/command"
	"warren/node/management/request"
)

// RabbitMQ's API lacks "tags", "password" and "authenticate" below a user. warrenctl needs them.
func userRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "users", (*call).listUsers),
		h.Handle(http.MethodPost, "users/bulk-delete", (*call).deleteUsers),
		h.Handle(http.MethodGet, "users/without-permissions", (*call).listUsersWithoutPermissions),
		h.Handle(http.MethodGet, "users/{user}", (*call).getUser),
		h.Handle(http.MethodPut, "users/{user}", (*call).putUser),
		h.Handle(http.MethodDelete, "users/{user}", (*call).deleteUser),
		h.Handle(http.MethodGet, "users/{user}/permissions", (*call).listPermissions),
		h.Handle(http.MethodGet, "users/{user}/topic-permissions", (*call).listTopicPermissions),
		h.Handle(http.MethodPut, "users/{user}/tags", (*call).putTags),
		h.Handle(http.MethodPut, "users/{user}/password", (*call).putPassword),
		h.Handle(http.MethodDelete, "users/{user}/password", (*call).clearPassword),
		h.Handle(http.MethodPost, "users/{user}/authenticate", (*call).authenticate),
		h.Handle(http.MethodGet, "auth/hash_password/{password}", (*call).hashPassword),
	}
}

// defaultHashing is the algorithm of a password hash that names none.
const defaultHashing = "rabbit_password_hashing_sha256"

// A limitedUser is a user with its limits.
type limitedUser struct {
	access.User
	limits []command.Limit
}

func (u limitedUser) object() object {
	return object{
		"name": u.Name, "password_hash": u.Hash, "hashing_algorithm": u.Algorithm, "tags": request.NonNil(u.Tags), "limits": limitsObject(u.limits),
	}
}

// limited adds the limits to users and sorts them by name.
func limited(users []access.User, limits []fsm.UserLimitsInfo) []limitedUser {
	byName := make(map[string][]command.Limit, len(limits))
	for _, l := range limits {
		byName[l.User] = l.Limits
	}
	all := make([]limitedUser, len(users))
	for i, u := range users {
		all[i] = limitedUser{u, byName[u.Name]}
	}
	slices.SortFunc(all, func(a, b limitedUser) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (c *call) access(f func(a *access.State)) {
	c.View(func(m *fsm.Machine) { f(m.Access()) })
}

func (c *call) listUsers() error {
	return c.listUsersThat(func(*access.State, string) bool { return true })
}

func (c *call) listUsersWithoutPermissions() error {
	return c.listUsersThat(func(a *access.State, name string) bool { return len(a.UserPermissions(name)) == 0 })
}

func (c *call) listUsersThat(keep func(a *access.State, name string) bool) error {
	var users []access.User
	var limits []fsm.UserLimitsInfo
	c.View(func(m *fsm.Machine) {
		a := m.Access()
		users, _, _ = a.Unsorted()
		users = slices.DeleteFunc(users, func(u access.User) bool { return !keep(a, u.Name) })
		limits = m.LimitedUsers()
	})
	return request.Source[limitedUser]{
		All:   slices.Values(limited(users, limits)),
		Name:  func(u limitedUser) string { return u.Name },
		Keys:  map[string]func(limitedUser) any{"name": func(u limitedUser) any { return u.Name }},
		Build: request.EachOf(func(u limitedUser) object { return u.object() }),
	}.List(c.Call)
}

// findUser returns the user of the path.
func (c *call) findUser() (u access.User, err error) {
	found := false
	c.access(func(a *access.State) { u, found = a.User(c.Params["user"]) })
	if !found {
		return u, request.ErrNotFound
	}
	return u, nil
}

// getUser answers with the user of the path; c.User is the user who asks.
func (c *call) getUser() error {
	u, err := c.findUser()
	if err != nil {
		return err
	}
	var o object
	c.View(func(m *fsm.Machine) { o = limitedUser{u, m.UserLimits(u.Name)}.object() })
	return c.One(o)
}

// A tagList is a JSON list, or a string with commas as before RabbitMQ 3.9.
type tagList []string

func tagsOf(v any) (tagList, error) {
	var all []string
	switch v := v.(type) {
	case string:
		all = strings.Split(v, ",")
	case []any:
		for _, t := range v {
			s, ok := t.(string)
			if !ok {
				return nil, request.BadRequest("tags must be strings")
			}
			all = append(all, s)
		}
	default:
		return nil, request.BadRequest("tags must be a list of strings")
	}
	for i := range all {
		all[i] = strings.TrimSpace(all[i])
	}
	if all = slices.DeleteFunc(all, func(t string) bool { return t == "" }); len(all) > access.MaxTags {
		return nil, request.BadRequest("there are %d tags, the limit is %d", len(all), access.MaxTags)
	}
	return all, nil
}

type userBody struct {
	Password      *string `json:"password"`
	Hash          *string `json:"password_hash"`
	Algorithm     string  `json:"hashing_algorithm"`
	Tags          any     `json:"tags"`
	Administrator any     `json:"administrator"`

	Limits map[string]json.RawMessage `json:"limits"`
}

// putUser creates or changes a user. Without a password in the body, the user cannot log in with
// one. "If-None-Match: *" refuses to change an existing user.
func (c *call) putUser() error {
	var body userBody
	if err := c.Decode(&body); err != nil {
		return err
	}
	cmd, err := c.userCommand(c.Params["user"], &body)
	if err != nil {
		return err
	}
	cmd.IfNew = c.R.Header.Get("If-None-Match") == "*"
	limits, err := parseLimits(body.Limits)
	if err != nil {
		return err
	}
	_, missing := c.findUser()
	if err := c.proposeUser(cmd); err != nil {
		return err
	}
	if body.Limits != nil {
		if _, err := c.Propose(&command.UserLimits{User: cmd.Name, Limits: limits}); err != nil {
			return err
		}
	}
	c.Log.Info("user set by operator", "name", cmd.Name, "tags", cmd.Tags, "user", c.User)
	return c.Declared(missing == nil)
}

// userCommand returns the command for the body of a PUT. The rules are RabbitMQ's
// (rabbit_auth_backend_internal: put_user).
func (c *call) userCommand(name string, body *userBody) (*command.UserPut, error) {
	if err := request.CheckShort("user name", name); err != nil {
		return nil, err
	}
	cmd := &command.UserPut{Name: name, SetPassword: true, SetTags: true}
	tags := body.Tags
	switch v := body.Administrator.(type) {
	case bool:
		if tags == nil {
			tags = map[bool]any{true: request.TagAdministrator, false: ""}[v]
		}
	case string:
		if tags == nil {
			tags = map[bool]any{true: request.TagAdministrator, false: ""}[v == "true"]
		}
	}
	if tags == nil {
		return nil, request.BadRequest("tags_not_present")
	}
	list, err := tagsOf(tags)
	if err != nil {
		return nil, err
	}
	cmd.Tags = list
	switch {
	case body.Password != nil && body.Hash != nil:
		return nil, request.BadRequest("both_password_and_password_hash_are_provided")
	case body.Password != nil:
		if cmd.Hash, cmd.Algorithm, err = c.Access.Hash(c.R.Context(), *body.Password); err != nil {
			return nil, request.Unavailable(err.Error())
		}
	case body.Hash != nil:
		cmd.Hash, cmd.Algorithm = *body.Hash, body.Algorithm
		if cmd.Algorithm == "" {
			cmd.Algorithm = defaultHashing
		}
		if err := c.Access.CheckHash(cmd.Hash, cmd.Algorithm); err != nil {
			return nil, request.BadRequest("%v", err)
		}
	default:
		if _, cmd.Algorithm, err = c.Access.Hash(c.R.Context(), ""); err != nil {
			return nil, request.Unavailable(err.Error())
		}
	}
	return cmd, nil
}

// proposeUser answers 412 if the user exists and must be new.
func (c *call) proposeUser(cmd *command.UserPut) error {
	_, err := c.Propose(cmd)
	var f *request.Failure
	if errors.As(err, &f) && f.Status == http.StatusBadRequest && cmd.IfNew {
		return request.NewFailure(http.StatusPreconditionFailed, "precondition_failed", f.Reason)
	}
	return err
}

func (c *call) deleteUser() error {
	if _, err := c.findUser(); err != nil {
		return err
	}
	if _, err := c.Propose(&command.UserDelete{Name: c.Params["user"]}); err != nil {
		return err
	}
	c.Log.Info("user deleted by operator", "name", c.Params["user"], "user", c.User)
	return c.NoContent()
}

// deleteUsers deletes the existing users of a list.
func (c *call) deleteUsers() error {
	var body struct {
		Users []string `json:"users"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	if body.Users == nil {
		return request.BadRequest("key_missing: users")
	}
	for _, name := range body.Users {
		c.Params["user"] = name
		if _, err := c.findUser(); err != nil {
			continue
		}
		if err := c.deleteUserNamed(name); err != nil {
			return err
		}
	}
	return c.NoContent()
}

func (c *call) deleteUserNamed(name string) error {
	_, err := c.Propose(&command.UserDelete{Name: name})
	var f *request.Failure
	if errors.As(err, &f) && f.Status == http.StatusNotFound {
		return nil // deleted meanwhile
	}
	return err
}

func (c *call) putTags() error {
	var body struct {
		Tags any `json:"tags"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	tags, err := tagsOf(body.Tags)
	if err != nil {
		return err
	}
	return c.changeUser(&command.UserPut{SetTags: true, Tags: tags})
}

func (c *call) putPassword() error {
	var body struct {
		Password *string `json:"password"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	if body.Password == nil {
		return request.BadRequest("key_missing: password")
	}
	return c.changePassword(*body.Password)
}

func (c *call) clearPassword() error { return c.changePassword("") }

func (c *call) changePassword(password string) (err error) {
	cmd := &command.UserPut{SetPassword: true}
	if cmd.Hash, cmd.Algorithm, err = c.Access.Hash(c.R.Context(), password); err != nil {
		return request.Unavailable(err.Error())
	}
	return c.changeUser(cmd)
}

// changeUser changes the user in the path, who must exist.
func (c *call) changeUser(cmd *command.UserPut) error {
	cmd.Name, cmd.IfKnown = c.Params["user"], true
	if _, err := c.Propose(cmd); err != nil {
		return err
	}
	c.Log.Info("user changed by operator", "name", cmd.Name, "password", cmd.SetPassword, "tags", cmd.SetTags, "user", c.User)
	return c.NoContent()
}

// authenticate tells whether a password is the user's.
func (c *call) authenticate() error {
	var body struct {
		Password string `json:"password"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	err := c.Access.Authenticate(c.R.Context(), c.Params["user"], body.Password)
	if errors.Is(err, request.ErrBusy) {
		return request.Unavailable(request.ErrBusy.Error())
	}
	return c.OK(object{"authenticated": err == nil})
}

func (c *call) hashPassword() error {
	return c.OK(object{"ok": c.Access.RabbitHash(c.Params["password"])})
}
