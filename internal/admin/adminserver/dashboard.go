package adminserver

import (
	"cmp"
	"embed"
	"net/http"
	"path"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

//go:embed dashboard
var dashboardFiles embed.FS

// dashboardPolicy allows the page to load only its own files, and to send requests only to this server.
// So a script that somebody hides in the name of a message does not run.
const dashboardPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src data:; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// dashboardTypes contains the content type of each file of the dashboard, by path.
var dashboardTypes = listDashboard()

func listDashboard() map[string]string {
	byExtension := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8"}
	types := map[string]string{"/": "text/html; charset=utf-8"}

	files, _ := dashboardFiles.ReadDir("dashboard") // cannot fail, because the files are compiled in
	for _, file := range files {
		if kind, isAsset := byExtension[path.Ext(file.Name())]; isAsset {
			types["/"+file.Name()] = kind
		}
	}
	return types
}

// dashboardRoutes returns a route for each file of the dashboard.
func (a *api) dashboardRoutes() (all []route) {
	for file := range dashboardTypes {
		if file == "/" {
			file = "/{$}" // Otherwise the pattern would match all paths.
		}
		all = append(all, route{"GET", file, accessOpen, a.dashboard})
	}
	return all
}

// dashboard sends a file of the dashboard. The page requests its data from the other paths of the API.
func (a *api) dashboard(w http.ResponseWriter, r *http.Request) (any, error) {
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, "/"), "index.html")
	b, _ := dashboardFiles.ReadFile("dashboard/" + name) // cannot fail, because the files are compiled in

	h := w.Header()
	h.Set("Content-Security-Policy", dashboardPolicy)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Frame-Options", "DENY") // for browsers that do not know frame-ancestors
	apihttp.WriteBytes(w, http.StatusOK, dashboardTypes[r.URL.Path], b)
	return nil, nil
}
