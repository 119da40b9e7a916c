// Package setting has the types in which package config describes the settings to the command line and the API.
package setting

// Key describes one setting, such as failover.port.
type Key struct {
	Name    string
	Aliases []string // older or other spellings of Name
	Env     string   // name of the environment variable
	Help    string   // meaning of the key, in one line
	Secret  bool     // the value is never shown
}

// Shown is one row in the output of `config show`.
type Shown struct {
	Key     string `json:"key"`
	Value   string `json:"value"`  // value in use; "******" for a secret; empty: none
	Origin  string `json:"origin"` // "default", "FILE:LINE", "environment NAME" or "--set"
	Meaning string `json:"meaning"`

	// File is the path of the properties file that has the value. It is empty for any other origin.
	File string `json:"-"`
}
