#!/bin/bash
# image.sh NAME:TAG writes an image to $CLUSTER/NAME.tar, from the programs of this machine. The nodes reach no
# registry, so the images stand in for those of the examples' Dockerfiles, with the same programs at the same places.
#
#   pause:1       the first process of a pod
#   shop:N        examples/fastapi; shop:broken fails when it is imported
#   consumer:N    examples/kafka
set -euo pipefail
source=$(realpath "$(dirname "$0")/../..")
name=${1%:*} tag=${1#*:}
root=$CLUSTER/roots/$name
config='"Env": ["PATH=/usr/local/bin:/usr/bin"], "WorkingDir": "/app"'

# copy_programs FILE... copies programs with their libraries.
copy_programs() {
	local program
	for program; do
		echo "$program"
		ldd "$program" | grep -o '/[^ ]*' || true
	done | xargs realpath -s | sort -u | xargs cp -L --parents -t "$root"
}

build_pause() {
	printf '#include <signal.h>\n#include <unistd.h>\nint main(void) { signal(SIGTERM, _exit); pause(); }\n' |
		gcc -static -O -x c -o "$root/pause" -
}

build_shop() {
	local python library packages
	python=$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable))')
	library=$("$python" -c 'import os; print(os.path.dirname(os.__file__))')
	packages=$root$library/site-packages
	"$python" -m venv "$CLUSTER/venv"
	cp -r "$source/clients/python" "$CLUSTER/package"
	"$CLUSTER/venv/bin/pip" install -q --target "$packages" -r "$source/examples/fastapi/requirements.txt" \
		"$CLUSTER/package"
	copy_programs "$python" /usr/bin/{sh,sleep,cat,rm} "$library"/lib-dynload/*.so \
		"$(gcc -print-file-name=libgcc_s.so.1 | xargs realpath)" /lib/*/lib{rt.so.1,pthread.so.0,dl.so.2}
	tar -C / -c --exclude=test --exclude='config-*' --exclude=lib-dynload --exclude=site-packages "${library#/}" |
		tar -C "$root" -x
	ln -s usr/bin "$root/bin"
	ln -s "$python" "$root/usr/local/bin/python3"
	sed '1s|.*|#!/usr/local/bin/python3|' "$packages/bin/uvicorn" | install /dev/stdin "$root/usr/local/bin/uvicorn"
	go -C "$source" build -o "$root/usr/local/bin/" ./cmd/interlok-ha
}

build_consumer() {
	copy_programs /usr/bin/{sh,sleep,cat,rm}
	ln -s usr/bin "$root/bin"
	go -C "$source" build -o "$root/usr/local/bin/" ./cmd/interlok-ha
	go -C "$source/examples/kafka" build -o "$root/usr/local/bin/consumer" .
}

if [ ! -d "$root" ]; then
	mkdir -p "$root"/{app,etc,tmp,usr/local/bin}
	CGO_ENABLED=0 "build_$name"
fi
case $name in
pause) config='"Entrypoint": ["/pause"]' ;;
shop)
	cp "$source"/examples/fastapi/{shop,partner}.py "$root/app"
	[ "$tag" != broken ] || echo 'import no_such_module' >>"$root/app/shop.py"
	;;
esac

cd "$(mktemp -d -p "$CLUSTER")"
tar -C "$root" --owner=0 --group=0 --mode=a+rX -cf layer.tar .
cat >config.json <<END
{"architecture": "$(go env GOARCH)", "os": "linux", "config": {$config},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -c-64)"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["docker.io/library/'"$1"'"], "Layers": ["layer.tar"]}]' >manifest.json
tar --remove-files -cf "$CLUSTER/$name.tar" manifest.json config.json layer.tar
