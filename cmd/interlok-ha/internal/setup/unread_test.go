package setup

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
)

func TestUnreadSettings(t *testing.T) {
	const (
		system  = SystemDir + "/" + SettingsFile
		later   = SystemDir + "/mail/" + SettingsFile
		current = "/app/" + SettingsFile
		below   = "/app/config/" + SettingsFile
		web     = "failover.cluster = web\n"
		mail    = "failover.cluster = mail\n"
	)
	type files = map[string]string

	for _, tt := range []struct {
		name  string
		files files
		sets  []string
		want  []string
	}{
		{"no file", nil, nil, nil},
		{"the example of the package", files{system: sampleSettings}, nil, nil},
		{"two clusters", files{system: web, later: mail}, nil, []string{system, later}},
		{"Interlok's places", files{current: "a=b", below: "a=b"}, nil, []string{current, below}},
		{"a named cluster", files{system: web, later: mail}, []string{keyCluster + "=mail"}, []string{later}},
		{"a trial cluster", files{system: web, current: "a=b"}, []string{keyCluster + "=trial"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			root := t.TempDir()
			put(t, filepath.Join(root, "app", "service"), "")
			t.Chdir(filepath.Join(root, "app"))
			for name, text := range tt.files {
				put(t, filepath.Join(root, name), text)
			}

			s, err := config.Load(config.Source{Hostname: "a", Root: true, Sets: tt.sets})
			if err != nil {
				t.Fatal(err)
			}

			var want []string
			for _, name := range tt.want {
				want = append(want, filepath.Join(root, name))
			}
			if got := UnreadSettings(root, s); !slices.Equal(got, want) {
				t.Errorf("the unread files are %q, want %q", got, want)
			}
		})
	}
}
