package units

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// These services answer on port 8080 once they have compiled code, and have written a temporary file.
const (
	nodeService = `import fs from "node:fs"; import http from "node:http"
let sum = 0; for (let i = 0; i < 1e6; i++) sum += i % 7
fs.writeFileSync(fs.mkdtempSync("/tmp/shop") + "/sum", String(sum))
http.createServer((_, response) => response.end("node")).listen(8080)
`
	javaService = `import com.sun.net.httpserver.*;
void main() throws Exception {
	Files.createTempFile("shop", "");
	var server = HttpServer.create(new InetSocketAddress(8080), 0);
	server.createContext("/", HttpHandlers.of(200, new Headers(), "java"));
	server.start();
}
`
)

// realProgram returns the path of a program of this computer without links.
func realProgram(t *testing.T, name string) string {
	path, err := exec.LookPath(name)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// TestCommandsInTheSandbox runs services under the unit of the package, after an init without any change of that unit.
func TestCommandsInTheSandbox(t *testing.T) {
	t.Parallel()
	const ok = true
	a := operator{newCluster(t, 1).Machines[0], t}
	a.Write("/opt/shop.mjs", nodeService)
	a.Write("/opt/Shop.java", javaService)
	a.Write("/opt/shop.py", "open('/var/lib/shop/orders', 'w')\n")
	a.types(ok, "rm /etc/interlok-ha/*; install -d -o interlok-ha /var/lib/shop", "")

	peers := a.Addr() + "," + a.Addr() + "1," + a.Addr() + "2"
	for _, c := range []struct{ command, check string }{
		{realProgram(t, "node") + " /opt/shop.mjs", "curl -s http://127.0.0.1:8080 | grep node"},
		{realProgram(t, "java") + " /opt/Shop.java", "curl -s http://127.0.0.1:8080 | grep java"},
		{"/usr/bin/python3 /opt/shop.py", "interlok-ha status | grep ProtectSystem="},
	} {
		a.types(ok, "interlok-ha init --cluster shop --lease 1s --peers "+peers+" -- "+c.command, "")
		a.awaits("interlok-ha promote --force --yes")
		a.awaits(c.check)
		a.types(ok, "interlok-ha status; interlok-ha leave --yes --force --purge", "")
	}
}
