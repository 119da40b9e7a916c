package backoff

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const week = 7 * 24 * time.Hour

var (
	errNetwork  = errors.New("connection refused")
	errPassword = PasswordError{errors.New("access denied")}
	errTLS      = TLSError{errors.New("unknown authority")}
)

// client is an instance that keeps logging in to one server.
type client struct {
	t      *testing.T
	logins Logins
	addr   string
	demand Demand
	files  string
	last   error
}

func withClient(t *testing.T, name string, test func(*client)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &client{t: t}
			c.logins.Files = func() string { return c.files }
			test(c)
		})
	})
}

// poll requests a login at each step of a period, and returns how many reach the server, which gives this answer.
func (c *client) poll(answer error, period, step time.Duration) (logins int) {
	for range period / step {
		c.last = c.logins.Try(WithDemand(c.t.Context(), c.demand), c.addr, func() error {
			logins++
			return answer
		})
		time.Sleep(step)
	}
	return logins
}

// expect polls every 50 ms, and checks the number of logins.
func (c *client) expect(answer error, period time.Duration, want int) {
	c.t.Helper()
	if got := c.poll(answer, period, 50*time.Millisecond); got != want {
		c.t.Errorf("%d logins in %v with the answer %v, want %d", got, period, answer, want)
	}
}

func TestPasswords(t *testing.T) {
	withClient(t, "five prompt tries, and then one a second", func(c *client) {
		c.expect(errPassword, time.Second, 5)
		c.expect(errPassword, time.Minute, 60)
		if !errors.Is(c.last, errPassword) {
			c.t.Errorf("the error during a wait is %v, want the refusal", c.last)
		}
	})
	withClient(t, "other errors cause no wait, and end the series", func(c *client) {
		c.expect(errPassword, 1200*time.Millisecond, 5)
		c.expect(errNetwork, time.Second, 20)
		c.expect(errPassword, time.Second, 5)
	})
}

func TestTLSErrors(t *testing.T) {
	withClient(t, "a week stays below MySQL's limit", func(c *client) {
		got := c.poll(errTLS, time.Minute, 50*time.Millisecond) + c.poll(errTLS, week, 10*time.Second)
		if got < 55 || got > 60 {
			c.t.Errorf("%d logins, want 55 to 60", got)
		}
	})
	withClient(t, "the error has the time of the next try", func(c *client) {
		want := time.Now().Add(time.Second).Format(time.RFC3339)
		c.expect(errTLS, time.Second, 1)
		if !strings.Contains(c.last.Error(), want) {
			c.t.Errorf("got %v, want the time %s", c.last, want)
		}
	})
	withClient(t, "a needed vote is tried once a minute", func(c *client) {
		c.poll(errTLS, week, time.Minute)
		c.demand.Needed = true
		c.expect(errTLS, 5*time.Minute, 5)
	})
	withClient(t, "a changed file and a prompt cause one try each", func(c *client) {
		c.poll(errTLS, week, time.Minute)
		c.expect(errTLS, time.Minute, 0)
		c.files = "changed"
		c.expect(errTLS, time.Minute, 1)
		c.demand.Prompts++
		c.expect(errTLS, time.Minute, 1)
	})
	withClient(t, "a login resets the wait", func(c *client) {
		c.poll(errTLS, week, time.Minute)
		c.demand.Prompts++
		c.expect(nil, time.Second, 20)
		c.expect(errTLS, 3*time.Second, 3)
	})
	withClient(t, "each address has its own wait", func(c *client) {
		c.poll(errTLS, week, time.Minute)
		c.addr = "another"
		c.expect(errTLS, 3*time.Second, 3)
	})
	withClient(t, "time without TLS errors does not count", func(c *client) {
		c.expect(errTLS, time.Second, 1)
		time.Sleep(week)
		c.poll(errNetwork, week, time.Hour)
		c.expect(errTLS, 3*time.Second, 3)
	})
}
