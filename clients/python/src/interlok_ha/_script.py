"""The file of the main module. Python deletes a script's __file__ at its end, while threads and steps still run."""

import sys

MAIN_MODULES = "__main__", "__mp_main__"

_MAIN_AT_IMPORT = sys.modules.get("__main__")
_PATH_AT_IMPORT: str = getattr(_MAIN_AT_IMPORT, "__file__", None) or ""


def script_path(main: object) -> str:
    """Return the __file__ that a main module has or had, or ""."""
    remembered = _PATH_AT_IMPORT if main is _MAIN_AT_IMPORT else ""

    # Only the loader has the path if a thread imports this package after the script has ended.
    loaded: str = getattr(getattr(main, "__loader__", None), "path", "")
    return getattr(main, "__file__", None) or remembered or loaded
