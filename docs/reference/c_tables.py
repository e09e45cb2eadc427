"""Reads a table of structs from a C source file, after running the preprocessor on it."""

import ast
import re
import subprocess
from pathlib import Path
from typing import Any

TOKEN = re.compile(r'"(?:\\.|[^"\\])*"|[{},]|[^\s"{},][^"{},]*')
Row = dict[str, Any]


def value(tokens: list[str]) -> Any:
    """A string, None for NULL, an integer, or the name of an enumerator or function."""
    if tokens[0].startswith('"'):
        return "".join(ast.literal_eval(token) for token in tokens)
    text = " ".join(tokens[0].split())
    if text.replace(" ", "") == "((void*)0)":
        return None
    if text in ("true", "false"):
        return int(text == "true")
    number = re.sub(r"\(\w+_t\)|(?<=\d)[uUlL]+", "", text)
    if re.fullmatch(r"[-+*<()\d ]+", number):
        return eval(number)  # only digits and arithmetic operators
    return text


def initializer(source: str, start: int) -> list[Any]:
    """The nested lists of the brace initializer that begins at `start`."""
    stack: list[list[Any]] = []
    pending: list[str] = []
    for match in TOKEN.finditer(source, start):
        token = match[0]
        if token == "{":
            stack.append([])
        elif token in ("}", ","):
            if pending:
                stack[-1].append(value(pending))
                pending = []
            if token == "}":
                closed = stack.pop()
                if not stack:
                    return closed
                stack[-1].append(closed)
        else:
            pending.append(token)
    raise ValueError("unterminated initializer")


def field_names(source: str, struct: str) -> list[str]:
    body = re.search(rf"struct {struct} {{(.*?)}};", source, re.DOTALL)
    if body is None:
        raise ValueError(f"no definition of struct {struct}")
    text = re.sub(r"\(\*(\w+)\)\(.*?\)", r"\1", body[1])  # function pointers
    return re.findall(r"(\w+)(?:\[\w+\])?\s*[,;]", text)


def tables(root: Path, build: Path, path: str) -> dict[str, list[Row]]:
    """The file's public arrays of structs, by name. Rows must be positional and complete."""
    includes = [f"-iquote{root}", f"-iquote{build}/gen"]
    command = ["cc", "-E", "-P", "-std=c11", *includes, str(root / path)]
    source = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
    found = {}
    for match in re.finditer(r"^const struct (\w+) (\w+)\[\] =", source, re.MULTILINE):
        names = field_names(source, match[1])
        rows = initializer(source, match.end())
        found[match[2]] = [dict(zip(names, row, strict=True)) for row in rows]
    return found
