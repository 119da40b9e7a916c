package finding

// StartFailed is the code of the advice about a slave on which the service has failed. The instance gives that advice,
// and doctor repeats it.
const StartFailed = "start-failed"
