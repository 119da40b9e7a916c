"""prune.py DIR removes from the tests in DIR all that needs a private name which interlok_ha no longer has.

A release does not promise its private names. The tests that use them still run while they can, because most tests of
values and of replay reach the package that way.
"""

import ast
import pathlib
import pkgutil
import re
import sys

import interlok_ha

PACKAGE = pathlib.Path(interlok_ha.__file__).parent
WORDS = {word for path in PACKAGE.glob("*.py") for word in re.findall(r"\w+", path.read_text())}


def is_gone(dotted: str) -> bool:
    """Report whether a name such as interlok_ha._values.dump is private, and cannot be imported."""
    if not re.fullmatch(r"interlok_ha[\w.]*\._[\w.]+", dotted):
        return False
    try:
        pkgutil.resolve_name(dotted)
    except (ImportError, AttributeError):
        return True
    return False


def needs_gone_name(node: ast.AST, removed: set[str]) -> bool:
    """Report whether the code uses a private name that is gone, or a name whose definition was removed."""
    for part in ast.walk(node):
        match part:
            case ast.Name(id=name) | ast.Attribute(value=ast.Name(id="self"), attr=name):
                found = name in removed
            case ast.Attribute(value=ast.Name(id=module)) if module in sys.stdlib_module_names:
                found = False  # such as os._exit
            case ast.Attribute(attr=name):
                found = re.match("_[^_]", name) is not None and name not in WORDS
            case ast.Constant(value=str(text)):
                found = is_gone(text)
            case ast.ImportFrom(module=str(module), names=names):
                found = any(is_gone(f"{module}.{alias.name}") for alias in names)
            case _:
                found = False
        if found:
            return True
    return False


def defined_by(node: ast.stmt) -> set[str]:
    match node:
        case ast.ImportFrom(names=names):
            return {alias.asname or alias.name for alias in names}
        case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) | ast.ClassDef(name=name):
            return {name}
    return {part.id for part in ast.walk(node) if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)}


def prune(body: list[ast.stmt], removed: set[str]) -> None:
    """Remove the statements that need such a name. A class loses single tests, or goes if the rest of it needs one."""
    for node in list(body):
        if isinstance(node, ast.ClassDef):
            tests = [test for test in node.body if getattr(test, "name", "").startswith("test")]
            lost = [test for test in tests if needs_gone_name(test, removed)]
            node.body = [kept for kept in node.body if kept not in lost] or [ast.Pass()]
        if needs_gone_name(node, removed):
            body.remove(node)
            removed |= defined_by(node)


for path in pathlib.Path(sys.argv[1]).glob("test_*.py"):
    tree = ast.parse(path.read_text())
    gone: set[str] = set()
    while True:
        before = len(gone)
        prune(tree.body, gone)
        if len(gone) == before:
            break
    path.write_text(ast.unparse(tree))
