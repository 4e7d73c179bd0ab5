package messages

import (
	"strconv"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
	"warren/protocol/wire"
)

// messageAction returns a command for the message of the path, if the user may read its queue.
func (c *call) messageAction() (*command.MessageAction, error) {
	if _, err := c.Queue(); err != nil {
		return nil, err
	}
	first, second, _ := strings.Cut(c.Params["id"], "-")
	queueID, err1 := strconv.ParseUint(first, 10, 64)
	sequence, err2 := strconv.ParseUint(second, 10, 64)
	if err1 != nil || err2 != nil {
		return nil, request.BadRequest("id must be the id of a browsed message, like 12-345, not %q", c.Params["id"])
	}
	cmd := &command.MessageAction{VHost: c.Params["vhost"], Queue: c.Params["queue"], QueueID: queueID, Sequence: sequence}
	return cmd, c.Permit(cmd)
}

func (c *call) deleteMessage() error {
	cmd, err := c.messageAction()
	if err != nil {
		return err
	}
	return c.Do(cmd)
}

// retryMessage makes a parked or delayed message ready, or returns a dead letter to the queue in
// which it died last.
func (c *call) retryMessage() error {
	cmd, err := c.messageAction()
	if err != nil {
		return err
	}
	cmd.Retry = true
	if cmd.Target, err = c.diedIn(cmd); err != nil {
		return err
	}
	res, err := c.Propose(cmd)
	if err != nil {
		return err
	}
	return c.OK(object{"queue": res.Name})
}

// diedIn returns the queue in which a ready message died last, or "". Publishers can forge the
// header, so the command names the queue, and the user needs permission to write to it.
func (c *call) diedIn(cmd *command.MessageAction) (string, error) {
	info, err := c.Queue()
	if err != nil || info.Exclusive { // the machine refuses, and the error must not reveal a header
		return "", err
	}
	if err := c.reserveFor(&info, 1, &getRequest{Truncate: new(request.LooseInt)}); err != nil {
		return "", err
	}
	found, err := c.ReadMessages(&request.MessageQuery{Queue: c.queueName(), From: cmd.Sequence, States: fsm.BrowseReady, Most: 1})
	if err != nil || found.QueueID != cmd.QueueID || len(found.List) == 0 || found.List[0].Sequence != cmd.Sequence {
		return "", err
	}
	value, _ := wire.Header(found.List[0].Message.Properties, "x-last-death-queue")
	name, _ := value.(string)
	return name, request.CheckShort("the header x-last-death-queue", name)
}
