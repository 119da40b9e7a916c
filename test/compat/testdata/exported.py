"""exported.py DIR removes from the tests in DIR all that uses a private name of interlok_ha."""

import ast
import pathlib
import sys


def is_private(name: str) -> bool:
    return name.startswith("_") and not name.startswith("__")


def uses_private(node: ast.AST, removed: set[str]) -> bool:
    """Report whether the code uses a private name, or a name whose definition was removed."""
    for part in ast.walk(node):
        match part:
            case ast.Name(id=name) | ast.Attribute(value=ast.Name(id="self"), attr=name):
                found = name in removed
            case ast.Attribute(attr=name):
                found = is_private(name)
            case ast.Constant(value=str(text)):
                found = "interlok_ha._" in text
            case ast.ImportFrom(module=str(module), names=names) if module.startswith("interlok_ha"):
                found = "._" in module or any(is_private(alias.name) for alias in names)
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
    """Remove the statements that use a private name. A class loses single tests, or goes if the rest of it uses one."""
    for node in list(body):
        if isinstance(node, ast.ClassDef):
            tests = [test for test in node.body if getattr(test, "name", "").startswith("test")]
            private = [test for test in tests if uses_private(test, removed)]
            node.body = [kept for kept in node.body if kept not in private] or [ast.Pass()]
        if uses_private(node, removed):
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
