package admin

// Members lists the instances that belong to the cluster, including the silent ones. In a cluster without a quorum it
// lists only the instances that are in contact.
type Members struct {
	Members []Member `json:"members"`
}

// Member describes an instance as it was at the last contact.
type Member struct {
	Name string `json:"name"`
	// Address is the host and port from which its heartbeats come.
	Address string `json:"address"`
	// Vote is false for a spare.
	Vote bool `json:"vote"`
	// Version is empty if it is not known.
	Version     string `json:"version"`
	LastContact Time   `json:"lastContact"`
	// Live reports whether the member is in contact with the responding instance now.
	Live bool `json:"live"`
}
