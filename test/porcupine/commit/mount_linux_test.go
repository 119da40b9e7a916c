package commit

import (
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// mount shows the disk at a path. Each start of an instance gets a new mount, so that the kernel has nothing cached.
func (d *disk) mount(path string) error {
	// Mounting opens a file in the new file system. A child that inherited it could deadlock with this process.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	_, err := fs.Mount(path, &directoryNode{disk: d}, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMountStrict: true, DisableXAttrs: true},
		AttrTimeout:  new(time.Second),
		EntryTimeout: new(time.Second),
	})
	return err
}

// directoryNode is the root of a mounted disk. The library keeps the tree of nodes, and lists and looks up names in it.
type directoryNode struct {
	fs.Inode
	disk *disk
}

func (n *directoryNode) OnAdd(ctx context.Context) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	for name, f := range n.disk.names {
		n.AddChild(name, n.nodeOf(ctx, f), false)
	}
}

func (n *directoryNode) nodeOf(ctx context.Context, f *file) *fs.Inode {
	return n.NewPersistentInode(ctx, &fileNode{disk: n.disk, file: f}, fs.StableAttr{Mode: syscall.S_IFREG})
}

func (n *directoryNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode = 0o700
	return 0
}

func (n *directoryNode) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	*out = fuse.StatfsOut{Bsize: 4096, Frsize: 4096, Blocks: 1 << 20, Bfree: 1 << 20, Bavail: 1 << 20, NameLen: 255}
	return 0
}

func (n *directoryNode) Create(
	ctx context.Context, name string, _, _ uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	f := &file{modified: time.Now()}
	n.disk.names[name] = f
	f.describe(&out.Attr)
	return n.nodeOf(ctx, f), nil, 0, 0
}

func (n *directoryNode) Link(
	_ context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	f := target.(*fileNode).file
	n.disk.names[name] = f
	f.describe(&out.Attr)
	return target.EmbeddedInode(), 0
}

func (n *directoryNode) Unlink(_ context.Context, name string) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	delete(n.disk.names, name)
	return 0
}

func (n *directoryNode) Rename(_ context.Context, from string, _ fs.InodeEmbedder, to string, _ uint32) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.disk.names[to] = n.disk.names[from]
	delete(n.disk.names, from)
	return 0
}

func (n *directoryNode) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	return n.disk.syncNames()
}

// fileNode is a file of a mounted disk.
type fileNode struct {
	fs.Inode
	disk *disk
	file *file
}

func (f *file) describe(out *fuse.Attr) {
	out.Mode = 0o600
	out.Nlink = 1
	out.Size = uint64(len(f.data))
	out.SetTimes(nil, &f.modified, nil)
}

func (n *fileNode) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, 0, 0
}

func (n *fileNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.file.describe(&out.Attr)
	return 0
}

func (n *fileNode) Setattr(ctx context.Context, h fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	if size, ok := in.GetSize(); ok {
		n.disk.change(n.file, change{offset: int(size)})
	}
	return n.Getattr(ctx, h, out)
}

func (n *fileNode) Read(_ context.Context, _ fs.FileHandle, to []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	data := n.file.data
	size := copy(to, data[min(int(offset), len(data)):])
	return fuse.ReadResultData(to[:size]), 0
}

func (n *fileNode) Write(_ context.Context, _ fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	n.disk.change(n.file, change{int(offset), slices.Clone(data)})
	return uint32(len(data)), 0
}

func (n *fileNode) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	return n.disk.syncFile(n.file)
}

// Allocate extends the file with zeros.
func (n *fileNode) Allocate(_ context.Context, _ fs.FileHandle, offset, size uint64, mode uint32) syscall.Errno {
	if mode != 0 {
		return syscall.EOPNOTSUPP
	}
	n.disk.change(n.file, change{int(offset + size), []byte{}})
	return 0
}
