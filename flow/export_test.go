package flow

// ForgetLossyTypes lets a test that runs several times get its warnings again.
func ForgetLossyTypes() { lossyTypes.Clear() }
