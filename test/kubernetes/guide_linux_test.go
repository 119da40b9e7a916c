package kubernetes

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// shop is a client of the Service "orders". It repeats no request.
type shop struct {
	url    string
	client http.Client
}

func (s *shop) request(method, path, body string) (string, error) {
	request := must(http.NewRequest(method, s.url+path, strings.NewReader(body)))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("X-Secret", "s3")
	response, err := s.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return "", fmt.Errorf("%s %s: %s %s", method, path, response.Status, answer)
	}
	return string(answer), err
}

// order places order n, and pays it.
func (s *shop) order(n int) error {
	if _, err := s.request("PUT", fmt.Sprint("/orders/o-", n), `{"item": "tea", "price": "4.20"}`); err != nil {
		return err
	}
	_, err := s.request("POST", "/webhooks/payment", fmt.Sprintf(`{"event": "e", "order": "o-%d", "paid": true}`, n))
	return err
}

func (s *shop) awaitShipped(c *cluster, orders int) {
	c.t.Helper()
	for n := range orders {
		c.await(fmt.Sprintf("order %d is shipped", n), func() bool {
			answer, _ := s.request("GET", fmt.Sprint("/orders/o-", n), "")
			return strings.Contains(answer, `"shipped"`)
		})
	}
}

// TestGuideOnNodes follows docs/kubernetes.md, and adds the everyday faults of a cluster.
// No request may fail meanwhile, and no order may be lost.
func TestGuideOnNodes(t *testing.T) {
	c := startCluster(t, "shop:1")
	step := func(name string, pods int, do func()) {
		t.Helper()
		t.Logf("%s %s", time.Now().Format(time.TimeOnly), name)
		do()
		c.awaitGreen("orders", pods)
	}
	follow := func(heading string, pods int) {
		t.Helper()
		step(heading, pods, func() { c.follow("kubernetes.md", heading) })
	}
	follow("Start", 3)

	s := &shop{url: "http://" + c.do("kubectl get service orders -o jsonpath={.spec.clusterIP}")}
	s.client.Timeout = 15 * time.Second
	s.client.Transport = &http.Transport{DialContext: c.dial, DisableKeepAlives: true}
	stop := every200ms(func(n int) {
		if err := s.order(n); err != nil {
			t.Errorf("%s order %d: %v", time.Now().Format(time.TimeOnly), n, err)
		}
	})
	defer stop()

	follow("Delete the master", 3)
	c.do("docker build -t shop:2; kind load docker-image shop:2")
	follow("Roll out a new image", 3)
	step("a drained node", 3, func() {
		_, node := c.master("orders")
		c.do("kubectl drain %s --delete-emptydir-data; kubectl uncordon %[1]s", node)
	})
	step("a lost volume", 3, func() {
		pod, _ := c.master("orders")
		c.do("kubectl delete pvc state-%s --wait=false; kubectl delete pod %[1]s", pod)
	})
	step("a broken release", 3, func() { rollOutBrokenRelease(c) })
	follow("Grow", 5)
	checkVoters(c, 5)
	follow("Shrink", 3)
	checkVoters(c, 3)

	orders := stop()
	t.Logf("%d orders were placed", orders)
	s.awaitShipped(c, orders)

	follow("Back up", 3)
	step("the loss of all volumes", 3, func() {
		c.do(`kubectl delete statefulset orders --cascade=foreground; kubectl delete pvc --all
			kubectl apply -k packaging/kubernetes`)
	})
	if answer, err := s.request("GET", "/orders/o-0", ""); err == nil {
		t.Errorf("a new cluster knows an old order: %s", answer)
	}
	follow("Restore", 3)
	s.awaitShipped(c, orders)
}

// rollOutBrokenRelease checks that the rollout stops at the first pod, and then goes back.
func rollOutBrokenRelease(c *cluster) {
	const apply = `sed -i 's/newTag: .*/newTag: "%s"/' packaging/kubernetes/kustomization.yaml
		kubectl apply -k packaging/kubernetes`
	c.do("docker build -t shop:broken; kind load docker-image shop:broken")
	c.do(apply, "broken")
	c.await("the new release has failed three times", func() bool {
		log, _ := c.try("kubectl logs orders-2")
		return strings.Count(log, "No module named 'no_such_module'") >= 3
	})
	if out, err := c.try("kubectl wait --for=condition=Ready pod/orders-2 --timeout=10s"); err == nil {
		c.t.Errorf("the broken release is ready: %s", out)
	}
	images := c.do("kubectl get pods --selector=app=orders -o jsonpath={.items[*].spec.containers[0].image}")
	if images != "shop:2 shop:2 shop:broken" {
		c.t.Errorf("the pods run %s", images)
	}
	c.do(apply, "2")
}

func checkVoters(c *cluster, want int) {
	c.t.Helper()
	members := c.do("kubectl exec orders-0 -- interlok-ha members ls")
	status := c.do("kubectl exec orders-0 -- interlok-ha status")
	votes := fmt.Sprintf("quorum %d, %d of %[2]d votes heard", want/2+1, want)
	if strings.Count(members, "orders-") != want || !strings.Contains(status, votes) {
		c.t.Errorf("want %d members with a vote each:\n%s\n%s", want, members, status)
	}
}
