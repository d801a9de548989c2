"""Lists what a program can import from the package, each name with its signature.

It reads the syntax tree, so the list depends neither on the installed frameworks nor on their versions.
"""

import ast
import re
from pathlib import Path


def public_names(package: Path) -> list[str]:
    modules = {}
    for file in package.rglob("*.py"):
        parts = [part for part in file.relative_to(package.parent).with_suffix("").parts if part != "__init__"]
        modules[".".join(parts)] = ast.parse(file.read_text(encoding="utf-8")).body
    lines = set()
    for module in filter(is_public_module, modules):
        offered = *definitions(modules[module], classes_of(module, modules)), *reexports(modules[module], modules)
        lines |= {module, *(f"{module}.{line}" for line in offered)}
    return sorted(lines)


def is_public_module(module):
    return all(map(is_public, module.split(".")))


def is_public(name):
    return not name.startswith("_") or (name.endswith("__") and name not in ("__all__", "__slots__"))


def classes_of(module, modules):
    """Returns the private classes of a module, and those that it imports from private modules."""
    classes = {}
    for node in modules[module]:
        match node:
            case ast.ClassDef() if not is_public(node.name):
                classes[node.name] = node
            case ast.ImportFrom() if node.module in modules and not is_public_module(node.module):
                names = {alias.name for alias in node.names}
                found = (one for one in modules[node.module] if isinstance(one, ast.ClassDef))
                classes |= {one.name: one for one in found if one.name in names}
    return classes


def reexports(body, modules):
    """A name from a private module is listed with its definition, so it can move between such modules."""
    assigned = {ast.unparse(node.targets[0]): node.value for node in body if isinstance(node, ast.Assign)}
    exported = ast.literal_eval(assigned.get("__all__", "[]"))
    for node in body:
        for alias in node.names if isinstance(node, ast.ImportFrom) else ():
            if (name := alias.asname or alias.name) not in exported and alias.asname != alias.name:
                continue
            if is_public_module(node.module):
                yield f"{name} = {node.module}.{alias.name}"
            else:
                lines = definitions(modules[node.module], classes_of(node.module, modules))
                yield from (
                    name + line.removeprefix(alias.name) for line in lines if re.match(rf"{alias.name}\b", line)
                )


def definitions(body, classes):
    for node in body:
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef() if is_public(node.name):
                result = f" -> {ast.unparse(node.returns)}" if node.returns else ""
                kind = " async" if isinstance(node, ast.AsyncFunctionDef) else ""
                yield f"{node.name}({ast.unparse(node.args)}){result}{kind}{decorators(node)}"
            case ast.ClassDef() if is_public(node.name):
                bases = ", ".join(filter(is_public, map(ast.unparse, [*node.bases, *node.keywords])))
                yield f"{node.name} class({bases}){decorators(node)}"
                yield from (f"{node.name}.{line}" for line in members(node, classes))
            case ast.AnnAssign(target=ast.Name(name)) if is_public(name):
                yield f"{name}: {ast.unparse(node.annotation)}"
            case ast.Assign():
                names = (one.id for target in node.targets for one in ast.walk(target) if isinstance(one, ast.Name))
                yield from filter(is_public, names)
            case ast.If() | ast.Try():
                yield from definitions([*node.body, *node.orelse], classes)


def members(node, classes):
    """Includes the attributes of instances, and the members of private bases."""
    yield from definitions(node.body, classes)
    for one in ast.walk(node):
        match one:
            case ast.Attribute(ast.Name("self"), name, ast.Store()) if is_public(name):
                yield name
    for base in node.bases:
        if (name := ast.unparse(base).partition("[")[0]) in classes:
            yield from members(classes[name], classes)


def decorators(node):
    return "".join(f" @{ast.unparse(one)}" for one in node.decorator_list)
