package admin

// Agreement says whether the instances run with the same settings and cluster keys. Its information about a peer can be
// up to a minute old.
type Agreement struct {
	// Same is true if every known member was compared, nothing differs, and each member has loaded its current files.
	Same bool `json:"same"`
	// Compared names the instances that were compared, including this one.
	Compared []string `json:"compared"`
	// Unknown names the members that are absent, or have not answered.
	Unknown []string `json:"unknown,omitempty"`
	// Differing names the settings that differ. The advice settings-differ has their values.
	Differing []string `json:"differing,omitempty"`
	// Edited names the instances that have not loaded an edit of their settings or keys.
	Edited []string `json:"edited,omitempty"`
	// Invalid names the instances whose file of settings or keys has an error.
	Invalid []string `json:"invalid,omitempty"`
	// Keys has the fingerprints of this instance's cluster keys, beginning with the one that signs. It is empty unless
	// the compared instances have a key in common. While it is empty, the comparison of commands and URLs checks only
	// whether they are set.
	Keys []string `json:"keys,omitempty"`
}
