"""Runs mdBook on the Markdown of the repository. build.sh calls it in the root, as book.py OUT REPOSITORY REF."""

import os
import posixpath
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import links

INDEX = "docs/README.md"
LINK_TO_PAGE = re.compile(r"\]\(([^):]+\.md)\)")
WAYS = re.compile(r"^## Which way to use$.*?(?=^## )", re.MULTILINE | re.DOTALL)
CODE_OR_BRACED_HEADING = re.compile(r"^ *```(?s:.*?)^ *```|^(#+ .*)\}$", re.MULTILINE)


def repository_files() -> set[str]:
    """Returns the files that git has or would add, so that a new page shows before its commit."""
    names = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True)
    return {name for name in names.split("\0") if os.path.isfile(name)}


def title(page: str) -> str:
    heading = re.search(r"^# (.+)", Path(page).read_text("utf-8"), re.MULTILINE)
    return heading[1] if heading else page


def sidebar(pages: list[str]) -> str:
    """Returns mdBook's SUMMARY.md. It follows the manual's index, in which each heading begins a part."""
    # The table of the ways only helps to choose. Its pages have their places in the rings.
    index = WAYS.sub("", Path(INDEX).read_text("utf-8"))

    part = "Start"
    part_of = {"README.md": part, INDEX: part}
    for line in index.splitlines():
        if line.startswith("##"):
            part = line.lstrip("# ")
        for link in LINK_TO_PAGE.findall(line):
            part_of.setdefault(posixpath.normpath(f"docs/{link}"), part)

    # mdBook builds only the pages that the sidebar lists.
    for page in pages:
        if page.startswith("examples/"):
            part_of.setdefault(page, "Examples")
    for page in pages:
        part_of.setdefault(page, "Other pages")

    lines = ["# Summary"]
    for part in dict.fromkeys(part_of.values()):
        lines.append(f"\n# {part}\n")
        lines += [f"- [{title(page)}](<{page}>)" for page in part_of if part_of[page] == part and page in pages]
    return "\n".join(lines) + "\n"


def keep_braces(markdown: str) -> str:
    """Escapes the end of a heading such as GET /{key}, which mdBook would read as attributes, and would not show."""
    return CODE_OR_BRACED_HEADING.sub(lambda match: f"{match[1]}&#125;" if match[1] else match[0], markdown)


def render(work: Path, pages: list[str], repository: str) -> Path:
    """Builds the pages in the empty folder work, and returns the folder of the result."""
    for name in ("book.toml", "site.css", "diagrams.js", "names.js", "ranking.js", "tables.js"):
        shutil.copy(Path(__file__).with_name(name), work)
    with open(work / "book.toml", "a", encoding="utf-8") as settings:
        settings.write(f'git-repository-url = "{repository}"\n')

    for page in pages:
        copy = work / "src" / page
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text(keep_braces(Path(page).read_text("utf-8")), "utf-8")
    (work / "src/SUMMARY.md").write_text(sidebar(pages), "utf-8")

    if subprocess.run(["mdbook", "build", work]).returncode != 0:
        sys.exit("site: mdBook has failed")
    return work / "book"


def main(out: str, repository: str, ref: str) -> None:
    files = repository_files()
    pages = sorted(name for name in files if name.endswith(".md") and "/testdata/" not in name)

    with tempfile.TemporaryDirectory() as work:
        site = render(Path(work), pages, repository)
        errors = links.Linker(site, pages, files, repository, ref).link_all()
        if errors:
            sys.exit("\n".join([*errors, "site: correct these links, and run make site again"]))

        shutil.copy(site / "README.html", site / "index.html")
        shutil.copytree(site, out)


if __name__ == "__main__":
    main(*sys.argv[1:])
