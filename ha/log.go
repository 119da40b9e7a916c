package ha

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
)

// slogWriter is an io.Writer that forwards JSON log lines to a slog.Logger. Each Write must be one line.
type slogWriter struct{ to *slog.Logger }

func (r slogWriter) Write(line []byte) (int, error) {
	var fields map[string]any
	if err := json.Unmarshal(line, &fields); err != nil {
		return 0, err
	}

	var level slog.Level
	_ = level.UnmarshalText(fmt.Append(nil, fields["level"])) // an unknown level becomes Info

	var attrs []any
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if key != "level" && key != "message" {
			attrs = append(attrs, key, fields[key])
		}
	}

	r.to.Log(context.Background(), level, fmt.Sprint(fields["message"]), attrs...)
	return len(line), nil
}
