package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
)

// containerState is docker's state of a service's container.
type containerState struct {
	Status   string
	ExitCode int
	Health   struct{ Status string }
}

func (c *composed) state(service string) (s containerState, err error) {
	id, err := c.run("ps", "-q", "-a", service)
	if err != nil {
		return s, err
	}
	out, err := exec.Command("docker", "inspect", "--format", "{{json .State}}", id).Output()
	if err != nil {
		return s, fmt.Errorf("inspect %s: %w", service, err)
	}
	err = json.Unmarshal(out, &s)
	return s, err
}

func (c *composed) waitHealthy(t *testing.T, services ...string) {
	t.Helper()
	for _, service := range services {
		eventually(t, service+" is healthy", func() error {
			s, err := c.state(service)
			if err == nil && s.Health.Status != "healthy" {
				err = fmt.Errorf("%s is %s, %s", service, s.Status, s.Health.Status)
			}
			return err
		})
	}
}

var makeDebian = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("bash", filepath.Join(harness.ModuleRoot(), "deploy", "debian.sh")).CombinedOutput()
})

// debianImage builds the image warren-debian.
func debianImage(t *testing.T) {
	t.Helper()
	if out, err := makeDebian(); err != nil {
		t.Fatalf("base image: %v\n%s", err, out)
	}
}

// rabbitMQImage builds the Dockerfile's target rabbitmq.
func rabbitMQImage(t *testing.T) string {
	t.Helper()
	image := fmt.Sprintf("warren:rabbitmq-test%d", os.Getpid())
	golang, proxy := goImage(t)
	_, err := outputOf("", "docker", "build", "--target", "rabbitmq", "-t", image,
		"--build-arg", golang, "--build-arg", proxy, "--build-arg", "BASE=warren-debian", ".")
	must(t, err)
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", image).Run() })
	return image
}

// TestRabbitMQImage runs compose files for RabbitMQ's image, with only the image changed.
func TestRabbitMQImage(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	needEngine(t)
	dir := filepath.Join(harness.ModuleRoot(), "integration", "rabbitmqimage")
	c := &composed{
		command: append(composeCommand(t), "-f", filepath.Join(dir, "compose.yml"), "--project-directory", dir, "-p", fmt.Sprintf("warrenimage%d", os.Getpid())),
		env:     append(os.Environ(), "IMAGE="+rabbitMQImage(t), "WARREN_BIN="+filepath.Dir(executable(t, "warren"))),
	}
	t.Run("other clusters", func(t *testing.T) { testOtherClusters(t, c.env) })
	services := []string{"mounted", "command", "detached", "script", "restricted", "mq1", "mq2", "mq3"}
	c.start(t)
	c.waitHealthy(t, services...)

	for _, service := range []string{"app", "init"} {
		eventually(t, service+" has done its work", func() error {
			s, err := c.state(service)
			if err == nil && s.Status != "exited" {
				err = fmt.Errorf("it is %s", s.Status)
			} else if err == nil && s.ExitCode != 0 {
				t.Fatalf("exit code %d of %s", s.ExitCode, service)
			}
			return err
		})
	}
	if out := c.must(t, "exec", "-T", "command", "rabbitmqctl", "-q", "-p", "extra", "list_queues", "name"); !strings.Contains(out, "tasks") {
		t.Errorf("the init service declared no queue:\n%s", out)
	}
	if out := c.must(t, "exec", "-T", "mounted", "rabbitmqctl", "-q", "list_global_parameters"); !strings.Contains(out, "consumer_timeout\t3600000") {
		t.Errorf("consumer_timeout did not take effect:\n%s", out)
	}
	eventually(t, "the script has added its user", func() error {
		out, err := c.run("exec", "-T", "script", "rabbitmqctl", "-q", "list_permissions")
		if err == nil && !strings.Contains(out, "late") {
			err = errors.New(out)
		}
		return err
	})
	if out := c.must(t, "exec", "-T", "mq2", "rabbitmqctl", "--formatter", "json", "cluster_status"); strings.Count(out, `"rabbit@mq`) < 3 {
		t.Errorf("three nodes did not form a cluster:\n%s", out)
	}

	// A stopped broker is unhealthy, and its data survives "down" and "up" under another host name.
	address := c.address(t, "command")
	conn, err := amqp.Dial("amqp://admin:secret@" + address + "/shop")
	must(t, err)
	ch, err := conn.Channel()
	must(t, err)
	declareDurable(t, ch, "kept")
	must(t, ch.Confirm(false))
	confirmed(t, ch, "", "kept", amqp.Publishing{Body: []byte("safe")})
	_ = conn.Close()
	c.must(t, "down", "--timeout", "10")
	c.env = append(c.env, "HOST=second")
	c.must(t, "up", "-d", "command")
	c.waitHealthy(t, "command")
	if out := c.must(t, "exec", "-T", "command", "rabbitmqctl", "-q", "-p", "shop", "list_queues", "name", "messages"); !strings.Contains(out, "kept\t1") {
		t.Errorf("after down and up there are the queues\n%s", out)
	}
}

// address returns the address of a service's AMQP port.
func (c *composed) address(t *testing.T, service string) string {
	t.Helper()
	id := c.must(t, "ps", "-q", service)
	out, err := exec.Command("docker", "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", id).Output()
	must(t, err)
	return strings.TrimSpace(string(out)) + ":5672"
}
