"""Gives a build the version of its checkout, by the rule of tools/version.sh. An sdist or a vendored copy keeps its _version.py."""

import runpy
import subprocess
import tempfile
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

PACKAGE = Path(__file__).resolve().parent
CHECKOUT = PACKAGE.parent.parent
VERSION_MODULE = "hoistflags/_version.py"


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=CHECKOUT, capture_output=True, text=True, check=True).stdout.strip()


def find_version() -> str:
    if not (CHECKOUT / "cmd/hoist").is_dir():
        return str(runpy.run_path(str(PACKAGE / "src" / VERSION_MODULE))["VERSION"])
    number = (CHECKOUT / "VERSION").read_text().strip()
    if not (CHECKOUT / ".git").exists():
        return f"{number}.dev0"
    if git("tag", "--points-at", "HEAD", f"v{number}") and not git("--no-optional-locks", "status", "--porcelain", "--untracked-files=no"):
        return number
    # pip does not replace a package from a git URL unless the version differs.
    committed = datetime.fromtimestamp(int(git("log", "-1", "--no-show-signature", "--format=%ct")), timezone.utc)
    return f"{number}.dev{committed:%Y%m%d%H%M%S}"


class VersionHook(BuildHookInterface):
    """Replaces _version.py in the package, and leaves the source unchanged."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self.scratch = tempfile.TemporaryDirectory()
        if version == "editable":
            return
        module = Path(self.scratch.name, "_version.py")
        module.write_text(f'VERSION = "{self.metadata.version}"\n')
        build_data["force_include"][str(module)] = ("src/" if self.target_name == "sdist" else "") + VERSION_MODULE

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.scratch.cleanup()
