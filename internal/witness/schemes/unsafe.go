package schemes

// UnsafeError refuses a well-formed URL with which the password could reach the wrong server.
type UnsafeError struct {
	// Wrong says what is unsafe, and Instead how to change the URL. Neither contains the password.
	Wrong, Instead string
}

func (e UnsafeError) Error() string { return e.Wrong + "; " + e.Instead }
