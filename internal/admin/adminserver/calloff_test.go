package adminserver

import "context"

func (n *fakeNode) CancelSwitchover(context.Context) error { return n.order("cancel") }
