package kubernetes

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

var renderer = flag.String("render", "kubectl kustomize", "the command that renders a folder of manifests")

// object has the fields of a manifest that the tests look at.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas    int
		ServiceName string `yaml:"serviceName"`
		Selector    struct {
			App         string               // of a Service
			MatchLabels struct{ App string } `yaml:"matchLabels"`
		}
		Template struct {
			Spec struct {
				GracePeriod int `yaml:"terminationGracePeriodSeconds"`
				Containers  []container
			}
		}
	}
}

type container struct {
	Env     []struct{ Name, Value string }
	EnvFrom []struct {
		ConfigMap struct{ Name string } `yaml:"configMapRef"`
	} `yaml:"envFrom"`
	Lifecycle struct {
		PreStop struct{ Sleep struct{ Seconds int } } `yaml:"preStop"`
	}
}

type manifests []object

func render(t *testing.T, folder string) (all manifests) {
	t.Helper()
	text := lab.Do(t, "../../packaging", "sh", "-c", *renderer+` "$0" 2>"$1" || { cat "$1"; exit 1; }`,
		folder, filepath.Join(t.TempDir(), "errors"))
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var o object
		if err := decoder.Decode(&o); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, o)
	}
}

func (m manifests) find(t *testing.T, kind, name string) object {
	t.Helper()
	i := slices.IndexFunc(m, func(o object) bool { return o.Kind == kind && o.Metadata.Name == name })
	if i < 0 {
		t.Fatalf("there is no %s %s", kind, name)
	}
	return m[i]
}

// variables returns the environment of the first pod of a StatefulSet in the namespace "live".
func (m manifests) variables(t *testing.T, set object) map[string]string {
	t.Helper()
	c := set.Spec.Template.Spec.Containers[0]
	all := m.find(t, "ConfigMap", c.EnvFrom[0].ConfigMap.Name).Data
	fields := map[string]string{"NAMESPACE": "live", "INTERLOK_HA_FAILOVER_NAME": set.Metadata.Name + "-0"}
	for _, v := range c.Env {
		for name, value := range all {
			v.Value = strings.ReplaceAll(v.Value, "$("+name+")", value)
		}
		all[v.Name] = v.Value + fields[v.Name]
	}
	return all
}

// checkCluster checks that the objects and the settings of one cluster fit together, and returns its variables.
func (m manifests) checkCluster(t *testing.T, name string) map[string]string {
	t.Helper()
	set := m.find(t, "StatefulSet", name)
	variables := m.variables(t, set)
	if variables["INTERLOK_HA_FAILOVER_KEY_FILE"] == "" {
		t.Errorf("the pods of %s have no cluster key", name)
	}

	// These files stand in for the Secret and the volume.
	keyFile := filepath.Join(t.TempDir(), "key")
	check(os.WriteFile(keyFile, []byte("dGhpcyBpcyB0aGUga2V5IG9mIGEgdGVzdCBvbmx5Li4=\n"), 0o600))
	mounted := []string{"failover.key.file=" + keyFile, "failover.state.dir=" + t.TempDir()}
	source := config.Source{Hostname: "pod", Sets: mounted}
	for name, value := range variables {
		source.Environ = append(source.Environ, name+"="+value)
	}
	settings, err := config.Load(source)
	if err != nil {
		t.Fatalf("the settings of %s: %v", name, err)
	}
	for _, warning := range settings.Warnings {
		t.Errorf("the settings of %s: %v", name, warning)
	}
	if got, want := settings.Election.Quorum, set.Spec.Replicas/2+1; got != want {
		t.Errorf("%s has %d pods and a quorum of %d, want %d", name, set.Spec.Replicas, got, want)
	}
	if peers := variables["INTERLOK_HA_FAILOVER_PEERS"]; peers != set.Spec.ServiceName {
		t.Errorf("the peers of %s are %s, and its headless Service is %s", name, peers, set.Spec.ServiceName)
	}
	for _, app := range []string{
		set.Spec.Selector.MatchLabels.App,
		m.find(t, "Service", set.Spec.ServiceName).Spec.Selector.App,
		m.find(t, "PodDisruptionBudget", name).Spec.Selector.MatchLabels.App,
	} {
		if app != name {
			t.Errorf("an object of %s selects the pods of %q", name, app)
		}
	}
	const passVoteOn = 8
	pod := set.Spec.Template.Spec
	pause := pod.Containers[0].Lifecycle.PreStop.Sleep.Seconds
	stop := pause + 2*int(settings.Workload.StopTimeout.Seconds()) + passVoteOn
	if pod.GracePeriod < stop {
		t.Errorf("a pod of %s may need %d s to stop, and is killed after %d s", name, stop, pod.GracePeriod)
	}
	return variables
}

func TestBase(t *testing.T) {
	variables := render(t, "kubernetes").checkCluster(t, "orders")
	if got := variables["INTERLOK_HA_FAILOVER_CLUSTER"]; got != "orders.live" {
		t.Errorf("the cluster is named %q, which does not include its namespace", got)
	}
}

// The provisioners of kind, k3s and minikube make volumes that every user can write.
func TestVolumeThatIsOpenToAll(t *testing.T) {
	all := render(t, "kubernetes")
	dir := all.variables(t, all.find(t, "StatefulSet", "orders"))["INTERLOK_HA_FAILOVER_STATE_DIR"]
	inside, ok := strings.CutPrefix(dir+"/", "/state/")
	if !ok {
		t.Fatalf("the state directory %s is not on the volume", dir)
	}
	volume := t.TempDir()
	check(os.Chmod(volume, 0o777))
	store, _, err := failover.OpenStore(filepath.Join(volume, inside), 0)
	if err != nil {
		t.Fatal(err)
	}
	check(store.Close())
}

func TestShardsAreSeparateClusters(t *testing.T) {
	all := render(t, "kubernetes-shards")
	var clusters, partitions []string
	for n := range 3 {
		variables := all.checkCluster(t, fmt.Sprintf("shard%d-orders", n))
		clusters = append(clusters, variables["INTERLOK_HA_FAILOVER_CLUSTER"])
		partitions = append(partitions, strings.Split(variables["KAFKA_PARTITIONS"], ",")...)
	}
	if got := strings.Join(slices.Sorted(slices.Values(partitions)), ""); got != "012345" {
		t.Errorf("the shards read the partitions %v, want each of six once", partitions)
	}
	t.Run("in Prometheus", func(t *testing.T) { checkMonitoring(t, clusters, `cluster=%q`) })
	t.Run("with a label for the site", func(t *testing.T) {
		checkMonitoring(t, clusters, `cluster="east", exported_cluster=%q`)
	})
}

// checkMonitoring lets the first cluster lose its master, and checks that the alerts and the dashboard show this for
// that cluster alone. The format labels has the labels that a cluster's name becomes in Prometheus.
func checkMonitoring(t *testing.T, clusters []string, labels string) {
	type fields = map[string]any
	var series, queries []fields
	for n, cluster := range clusters {
		info := fmt.Sprintf(`interlok_ha_info{instance="%d", `+labels+`}`, n, cluster)
		master := fmt.Sprintf(`interlok_ha_master{instance="%d"}`, n)
		series = append(series,
			fields{"series": info, "values": "1x9"},
			fields{"series": master, "values": fmt.Sprint(min(n, 1), "x9")})
		queries = append(queries, fields{
			"eval_time":   "5m",
			"expr":        "sum(" + masterPanel(t, fmt.Sprintf(labels, cluster)) + ")",
			"exp_samples": []fields{{"labels": "{}", "value": min(n, 1)}},
		})
	}
	queries = append(queries, fields{
		"eval_time":   "5m",
		"expr":        `sum by (cluster, exported_cluster) (ALERTS{alertstate="firing"})`,
		"exp_samples": []fields{{"labels": fmt.Sprintf("{"+labels+"}", clusters[0]), "value": 1}},
	})
	test := fields{"interval": "1m", "input_series": series, "promql_expr_test": queries}
	rules := must(filepath.Abs("../../packaging/alerts.yml"))
	file := filepath.Join(t.TempDir(), "test.yml")
	check(os.WriteFile(file, must(json.Marshal(fields{"rule_files": []string{rules}, "tests": []fields{test}})), 0o600))
	lab.Do(t, ".", "promtool", "test", "rules", file)
}

// masterPanel returns the query of the dashboard's first panel, as it is when a cluster with these labels is chosen.
// It also checks that all panels select a cluster in the same way.
func masterPanel(t *testing.T, labels string) string {
	const selection = `cluster="$cluster", exported_cluster="$exported_cluster"`
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	check(json.Unmarshal(must(os.ReadFile("../../packaging/grafana.json")), &dashboard))
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			if !strings.Contains(target.Expr, selection) {
				t.Errorf("this query of the dashboard mixes clusters: %s", target.Expr)
			}
		}
	}
	return strings.ReplaceAll(dashboard.Panels[0].Targets[0].Expr, selection, labels)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
