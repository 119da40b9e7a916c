# Boots systemd in the namespaces of a machine. $1 is its folder: up and work are those of the overlay.
# MACHINE_ROOT names another root file system than this one, such as one that debootstrap has made.
exec unshare --cgroup --mount --propagation private sh -c '
	r=$0/root
	mount -t overlay overlay -o lowerdir=${MACHINE_ROOT:-/},upperdir=$0/up,workdir=$0/work $r
	mount -t proc proc $r/proc; mount --bind $r/proc/sys $r/proc/sys; mount -o remount,bind,ro $r/proc/sys
	mount -t sysfs -o ro sysfs $r/sys; mount -t tmpfs tmpfs $r/sys/fs 2>/dev/null; mkdir -p $r/sys/fs/cgroup; mount -t cgroup2 cgroup2 $r/sys/fs/cgroup
	mount -t tmpfs -o mode=755 tmpfs $r/dev
	for d in null zero full random urandom tty; do touch $r/dev/$d; mount --bind /dev/$d $r/dev/$d; done
	mkdir $r/dev/pts $r/dev/shm; mount -t devpts -o newinstance,ptmxmode=0666 devpts $r/dev/pts; ln -s pts/ptmx $r/dev/ptmx; ln -s /proc/self/fd $r/dev/fd
	for d in dev/shm tmp root var/log/journal; do mkdir -p $r/$d; mount -t tmpfs tmpfs $r/$d; done
	mount -t tmpfs -o mode=755 tmpfs $r/run
	[ ! -d $0/shared ] || { mkdir -p $r/srv/shared; mount --bind $0/shared $r/srv/shared; }
	cat $r/etc/hostname >/proc/sys/kernel/hostname
	mkdir $r/run/old; cd $r; pivot_root . run/old; umount -l /run/old; rmdir /run/old
	mount --make-rshared / # else credentials do not reach a service
	exec setpriv --bounding-set=-sys_time,-sys_module,-sys_boot,-syslog --inh-caps=-all env -i container=lab PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd
' "$1"
