#!/bin/bash
# Checks the format and the types of the package, and that it installs as a wheel. Its behaviour is tested by
# TestConformance of package flow, except for what only asyncio has.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$(dirname "$0")" "$work/package"
cd "$work/package"
python3 -m venv "$work/venv"
PATH=$work/venv/bin:$PATH
pip install -q ruff==0.17.8 mypy==2.5.0
ruff format --check -q .
ruff check -q .
mypy src
PYTHONPATH=src python3 -m unittest discover -q tests
pip wheel -q --wheel-dir "$work/wheels" .
pip install -q --no-index "$work"/wheels/*.whl
cd "$work"
mypy --strict -c '
import interlok_ha
@interlok_ha.workflow(attempts=2)
async def double(n: int) -> int: return 2 * n
result: int = double.wait("1")
double.start("1", "two")  # type: ignore[arg-type]
'
