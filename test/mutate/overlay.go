package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// switchSource is added to each mutated package. MUTANT is the number of the mutant that is active. The folder
// MUTANTS_REACHED gets an empty file for each mutant that would have changed a value.
const switchSource = `package %s

import (
	"os"
	"strconv"
	"sync/atomic"
)

var (
	mutantActive, _ = strconv.Atoi(os.Getenv("MUTANT"))
	mutantFolder    = os.Getenv("MUTANTS_REACHED")
	mutantReached   [%d + 1]atomic.Bool
)

func mutantSwitch(number int, fixed, value bool) bool {
	if number == mutantActive {
		return fixed
	}
	if value != fixed && mutantFolder != "" && !mutantReached[number].Swap(true) {
		_ = os.WriteFile(mutantFolder+"/"+strconv.Itoa(number), nil, 0o600)
	}
	return value
}
`

// writeOverlay writes the files for go's flag -overlay into dir, and returns the value of that flag. The mutants get
// the numbers from 1 on.
func writeOverlay(dir string, mutants []mutant) (string, error) {
	sources := map[string][]byte{}
	for _, m := range mutants {
		if sources[m.file] != nil {
			continue
		}
		source, err := os.ReadFile(m.file)
		if err != nil {
			return "", err
		}
		sources[m.file] = addSwitches(m.file, source, mutants)
		added := filepath.Join(filepath.Dir(m.file), "mutant_switch.go")
		sources[added] = fmt.Appendf(nil, switchSource, m.pkg, len(mutants))
	}
	replace := map[string]string{}
	for file, source := range sources {
		path := filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(path, source, 0o600); err != nil {
			return "", err
		}
		replace[file] = path
	}
	text, _ := json.Marshal(map[string]any{"Replace": replace}) // strings can always be encoded
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, text, 0o600)
}

// addSwitches lets calls of mutantSwitch control the mutants of a file. All lines keep their numbers.
func addSwitches(file string, source []byte, mutants []mutant) (changed []byte) {
	inserts := map[int]string{}
	for i, m := range mutants {
		if m.file != file {
			continue
		}
		if m.change == deleted {
			inserts[m.from] += fmt.Sprintf("if mutantSwitch(%d, false, true) { ", i+1)
			inserts[m.to] += " }"
		} else {
			inserts[m.from] += fmt.Sprintf("mutantSwitch(%d, %s, ", i+1, m.change)
			inserts[m.to] += ")"
		}
	}
	for offset, b := range source {
		changed = append(append(changed, inserts[offset]...), b)
	}
	return changed
}
