#!/bin/bash
# Checks the format and the types of the package, and that it installs as a wheel. Its behaviour is tested by
# TestConformance of package flow, except for what only asyncio has. Then it checks the web applications in examples
# with that wheel, and runs test/web, which receives the arguments, such as -full.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$(dirname "$0")" "$work/package"
export CHECKOUT=$root # The tests read the recordings of earlier releases there.
cd "$work/package"
python3 -m venv "$work/venv"
PATH=$work/venv/bin:$PATH
go -C "$root" build -o "$work/venv/bin/interlok-ha" ./cmd/interlok-ha # interlok_ha.testing needs it.
# The tests start dozens of servers, and without cached byte code each would compile its framework again.
unset PYTHONDONTWRITEBYTECODE
export MYPY_CACHE_DIR=$work/mypy
tools=(ruff==0.17.9 mypy==2.5.0 flask==3.1.3 gevent==26.9.0)
tools+=("sqlalchemy[asyncio]==2.1.11" sqlmodel==0.0.70 flask-sqlalchemy==3.1.1 aiosqlite==0.22.1 asyncpg==0.32.0)
[[ " $* " != *" -full "* ]] || export PROGRAMS=300 GENERATIONS=10000
pip install -q --no-compile "${tools[@]}" -r "$root/examples/fastapi/requirements.txt" \
	-r "$root/examples/django/requirements.txt"
ruff format --check -q .
ruff check -q .
mypy src
PYTHONPATH=src python3 tests/run.py
pip wheel -q --wheel-dir "$work/wheels" .
pip install -q --no-index "$work"/wheels/*.whl
cd "$work"
mypy --strict -c '
import interlok_ha
@interlok_ha.workflow(attempts=2)
async def double(n: int) -> int: return 2 * n
result: int = double.wait("1")
double.start("1", "two")  # type: ignore[arg-type]
import contextlib, typing
@interlok_ha.around_steps
@contextlib.contextmanager
def plain() -> typing.Iterator[int]: yield 1
@interlok_ha.around_steps
@contextlib.asynccontextmanager
async def awaiting() -> typing.AsyncIterator[None]: yield
with plain() as one: result = one
interlok_ha.around_steps(lambda: 1)  # type: ignore[type-var]
'
cp -r "$root/examples/fastapi" "$work/shop"
cd "$work/shop"
ruff format --check -q --config ../package/pyproject.toml .
ruff check -q --config ../package/pyproject.toml .
mypy --strict .
pytest -q
cp -r "$root/examples/django" "$work/django"
cd "$work/django"
ruff format --check -q --config ../package/pyproject.toml .
ruff check -q --config ../package/pyproject.toml .
mypy --strict --ignore-missing-imports --allow-subclassing-any --allow-untyped-decorators .
cd "$root"
SYSTEM_TESTS=1 WEB_PYTHON=$work/venv/bin/python go test -count=1 -parallel=5 ./test/web "$@"
