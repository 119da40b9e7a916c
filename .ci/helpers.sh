# What the steps of .ci/run have in common.

KUBERNETES=1.31
JDK=25
MAVEN=3.10.3
NODE=26
LINTER=github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0

night() { [ -n "${NIGHT:-}" ]; }

# day_night A B prints A by day, and B at night.
day_night() { if night; then echo "$2"; else echo "$1"; fi; }

# full prints the flag that gives the system tests their full counts at night.
full() { day_night '' -full; }

# is_due PATHSPEC... is true at night, and by day if those files differ from the latest release's.
is_due() { night || ! git -C "$ROOT" diff --quiet "$(<"$ROOT/test/compat/testdata/latest")" -- "$@"; }

# not_due REASON ends a step that has nothing to check. The summary then says "not due" in place of "ok".
not_due() {
	echo "$1"
	touch "$tmp.not-due"
	exit 0
}

# need TOOL[:PACKAGE]... installs the Debian package of each tool that is missing. A tool is a command or a path.
need() {
	local tool missing=() sudo=()
	for tool; do
		command -v "${tool%:*}" >/dev/null || [[ $tool = /* && -e ${tool%:*} ]] || missing+=("${tool#*:}")
	done
	[ ${#missing[@]} -gt 0 ] || return 0
	echo "installing: ${missing[*]}"
	[ "$(id -u)" -eq 0 ] || sudo=(sudo -n)
	# Steps run side by side, and apt fails when another one holds its lock.
	flock "$ROOT/.ci/run" "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive sh -ec '
		[ -e "$0" ] || { apt-get update -qq; touch "$0"; }
		apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "$@" >/dev/null' \
		"$RUN_DIR/apt-updated" "${missing[@]}"
}

need_namespaces() { need ip:iproute2 nft:nftables unshare:util-linux sysctl:procps curl python3; }
need_systemd() { need systemd-analyze:systemd dbus-daemon:dbus /usr/lib/polkit-1/polkitd:polkitd; }
need_docker() { need dockerd:docker.io docker-compose; }
need_postgresql() { need pg_createcluster:postgresql; }
need_gcc() { need gcc /usr/include/stdio.h:libc6-dev; }

# need_python [FILE] makes python3 the Python of .python-version for the rest of the step, with the requirements that the
# file lists. Debian's Python is too old, so it comes from conda-forge unless it is the machine's default.
need_python() {
	local version python=python3
	version=$(<"$ROOT/.python-version")
	if [[ $(python3 -V 2>/dev/null) != "Python $version."* ]]; then
		if ! command -v micromamba >/dev/null; then
			echo "this step needs Python $version as python3, or micromamba to install it" >&2
			return 1
		fi
		python=$(from_conda "python-$version" "python=$version")/python3
	fi
	# A virtual environment adds no other programs to PATH, and is the same Python in every folder.
	if [ $# -eq 0 ]; then
		"$python" -m venv --without-pip "$tmp/python"
	else
		"$python" -m venv "$tmp/python"
		"$tmp/python/bin/pip" install -q -r "$1"
	fi
	PATH=$tmp/python/bin:$PATH
}

# from_conda NAME PACKAGE... installs packages of conda-forge once, and prints the folder that has their programs.
from_conda() {
	local prefix=${CONDA_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/interlok-ha}/$1
	(
		flock 9
		[ ! -e "$prefix/complete" ] || exit 0
		rm -rf "$prefix"
		micromamba create -qy -p "$prefix" -c conda-forge "${@:2}" >&2 && touch "$prefix/complete"
	) 9<"$ROOT/.golangci.yml" || return
	echo "$prefix/bin"
}

# conda_java prints the prefix of conda-forge's JDK and Maven.
conda_java() { from_conda "jdk-$JDK" "openjdk=$JDK" maven | sed 's#/bin$##'; }

# need_jdk puts our version of the JDK on the step's PATH. Where that is not the default, it needs micromamba.
need_jdk() {
	[[ $(javac --version 2>&1) != *"javac $JDK"* ]] || return 0
	JAVA_HOME=$(conda_java)/lib/jvm
	export JAVA_HOME PATH=$JAVA_HOME/bin:$PATH
}

# need_node does the same for Node.js and npm.
need_node() {
	[[ $(node --version 2>&1) != "v$NODE."* ]] || return 0
	PATH=$(from_conda "node-$NODE" "nodejs=$NODE"):$PATH
}

# need_maven does the same for the JDK and Maven. The Maven of conda-forge is older, and only fetches ours.
need_maven() {
	need_jdk
	[[ $(mvn --version 2>&1) != *"Apache Maven ${MAVEN%.*}."* ]] || return 0
	PATH=$(conda_java)/bin:$PATH from_maven "org.apache.maven:apache-maven:$MAVEN:tar.gz:bin"
	tar -xzf "$tmp/apache-maven-$MAVEN-bin.tar.gz" -C "$tmp"
	PATH=$tmp/apache-maven-$MAVEN/bin:$PATH
}

# from_maven ARTIFACT copies an artifact of Maven into $tmp.
from_maven() {
	mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dartifact="$1" -DoutputDirectory="$tmp"
}

# go_tool NAME VERSION PACKAGE ARG... runs a tool that is written in Go. Compiling one takes up to minutes, so
# conda-forge's build of the same version is used where micromamba is installed.
go_tool() {
	if command -v micromamba >/dev/null; then
		"$(from_conda "$1-$2" "$1=$2")/$1" "${@:4}"
	else
		go run "$3@v$2" "${@:4}"
	fi
}

# workspace MODULE... prints the path of a go.work with the root and those modules. Go compiles the root's packages
# again for each version of them that a module requires, even if the module replaces it, but not in a workspace.
workspace() {
	local -x GOWORK
	GOWORK=$(mktemp -d -p "$tmp")/go.work
	go work init "$ROOT" && go work use "${@/#/$ROOT/}" && echo "$GOWORK"
}

# go_in MODULE ARG... runs go in a module's folder and workspace.
go_in() {
	local work
	work=$(workspace "$1") && GOWORK=$work go -C "$ROOT/$1" "${@:2}"
}

# lint MODULE PACKAGE... checks packages of a module. All paths begin at the root.
lint() {
	# Most of the linter's work is to analyse what the packages import. It caches that for the go.mod of its working
	# directory only, so it always runs in the root, and a workspace adds the module.
	local -x GOWORK
	GOWORK=$(workspace "$1") || return
	# The linter's cache keeps findings with absolute paths, and reads their nolint comments from there. A cache that
	# is shared with a checkout that has since been removed would report them, so each checkout has its own.
	local -x GOLANGCI_LINT_CACHE
	GOLANGCI_LINT_CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/interlok-ha/lint-$(cksum <<<"$ROOT" | cut -d' ' -f1)
	# The linter refuses source for a later Go than the one that has built it, so it is compiled here.
	# Most of it is linters from GitHub that we never run, and they compile faster without inlining.
	go run '-gcflags=github.com/...=-dwarf=false -c=1 -l' "$LINTER" \
		run --allow-parallel-runners --config="$ROOT/.golangci.yml" "${@:2}"
}

# go_test ARG... runs go test, and also fails if a test was skipped, or if no test has the given name.
# By day a test may say that it "needs -full". The whole output is printed only after a failure.
go_test() {
	local log rc=0
	log=$(mktemp -p "$tmp")
	go test -count=1 -v "$@" >"$log" 2>&1 || rc=$?
	grep -E '^ *(--- (FAIL|SKIP|PASS)|[a-z_]+_test\.go|ok|FAIL|panic)' "$log" || true
	if [ $rc -ne 0 ]; then
		cat "$log"
	elif grep -q 'no tests to run' "$log"; then
		echo "no test has the given name" >&2
		rc=1
	elif ! awk -f "$ROOT/.ci/skips.awk" <(day_night 'needs -full$' '') "$log" >"$log.skips"; then
		cat "$log.skips"
		rc=1
	fi
	return $rc
}

# go_suite MODULE ARG... runs go test for packages in which some tests belong to other steps. It fails if a test was
# skipped for a reason that skips.txt does not list.
go_suite() {
	local go=(go_in "$1")
	[ "$1" != . ] || go=(go)
	"${go[@]}" test -v "${@:2}" | awk -v uid="$UID" -f "$ROOT/.ci/skips.awk" "$ROOT/.ci/skips.txt" -
}
