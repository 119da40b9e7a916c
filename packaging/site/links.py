"""Checks the links in the pages that mdBook has built, and points those into the code to the repository."""

import html
import posixpath
import re
import shutil
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

# mdBook writes each attribute in double quotes, and escapes the angle brackets in text and code.
LINK = re.compile(r'(<(a|img)\b[^>]*? (?:href|src)=")([^"]*)')
ANCHOR = re.compile(r'<\w[^>]*? id="([^"]*)"')


class BrokenLink(Exception):
    """A link leads nowhere. The text says why."""


def copy_into(folder: Path, name: str) -> None:
    """Copies a file of the repository to the same path below folder."""
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(name, folder / name)


class Linker:
    """Completes a built site. All names of pages and files begin at the root of the repository."""

    def __init__(self, site: Path, pages: list[str], files: set[str], repository: str, ref: str) -> None:
        self.site = site
        self.files = files
        self.folders = {str(folder) for name in files for folder in Path(name).parents}
        self.repository = repository
        self.ref = ref
        self.anchors = {page: set(ANCHOR.findall(self.built(page).read_text("utf-8"))) for page in pages}

    def built(self, page: str) -> Path:
        return (self.site / page).with_suffix(".html")

    def link_all(self) -> list[str]:
        """Rewrites all pages, and returns a line for each broken link."""
        return [error for page in self.anchors for error in self.link_page(page)]

    def link_page(self, page: str) -> list[str]:
        errors: list[str] = []

        def replace(match: re.Match[str]) -> str:
            start, tag, address = match.groups()
            try:
                return start + html.escape(self.resolve(page, html.unescape(address), is_image=tag == "img"))
            except BrokenLink as error:
                errors.append(f"{page}: {error}")
                return match[0]

        # The links around the content are mdBook's own.
        head, content, tail = re.split("</?main>", self.built(page).read_text("utf-8"))
        self.built(page).write_text(f"{head}<main>{LINK.sub(replace, content)}</main>{tail}", "utf-8")
        return errors

    def resolve(self, page: str, address: str, is_image: bool) -> str:
        """Returns the address that a link of the page has on the site. An image is copied into the site."""
        url = urlsplit(address)
        if url.scheme or url.netloc:
            if is_image:
                raise BrokenLink(f"the image {address} has to be a file of the repository")
            return address

        target = self.target_of(page, unquote(url.path))
        if target not in self.files and target not in self.folders:
            raise BrokenLink(f"the repository has no {target}")

        if is_image:
            copy_into(self.site, target)
            return address

        if target in self.anchors:
            if url.fragment and unquote(url.fragment) not in self.anchors[target]:
                raise BrokenLink(f"{target} has no section #{url.fragment}")
            return address

        view = "blob" if target in self.files else "tree"
        return self.repository + url._replace(path=quote(f"/{view}/{self.ref}/{target}")).geturl()

    def target_of(self, page: str, path: str) -> str:
        """Returns the file that a link meant before mdBook changed its suffix from .md to .html."""
        if not path:
            return page

        target = posixpath.normpath(posixpath.join(posixpath.dirname(page), path))
        return target if target in self.files else re.sub(r"\.html$", ".md", target)
