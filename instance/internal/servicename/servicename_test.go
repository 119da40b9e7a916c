package servicename

import (
	"strings"
	"testing"
)

func TestNameHasOnlyTheProgramAndItsScript(t *testing.T) {
	for command, want := range map[string]string{
		"/opt/a/billing node-1.conf --verbose": "billing",
		"./worker2":                            "worker2",
		"env -i PORT=1 billing":                "billing",
		"env":                                  "env",
		"/usr/bin/python3.12 -u -X dev /srv/billing.py a": "python billing.py",
		"python3 -m billing --id a":                       "python billing",
		"python3 -uc print(1)":                            "python",
		"python3 -W":                                      "python",
		"bash -euo pipefail bin/billing a":                "bash billing",
		"sh -ec echo a":                                   "sh",
		"java -Xmx1g @a.options -jar lib/billing.jar a":   "java billing.jar",
		"java -cp /srv/a/lib com.example.Billing":         "java com.example.Billing",
		"java -jar billing-1.3.jar":                       "java billing",
		"java -jar billing-api-1.4.0-SNAPSHOT.jar":        "java billing-api",
		"/opt/billing_v2.0-linux-amd64":                   "billing",
		"./shard-2":                                       "shard-2",
		"python3 shard-2.py":                              "python shard-2.py",
		"node -r ./a.js billing.js":                       "node billing.js",
	} {
		if got := OfCommand(strings.Fields(command)); got != want {
			t.Errorf("the name of %q is %q, want %q", command, got, want)
		}
	}
}
