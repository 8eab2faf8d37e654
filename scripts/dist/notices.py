"""The license texts and the bill of materials (CycloneDX) of the release archive."""

import json
import re
import shutil
import sys
from pathlib import Path

from dependencies import PREFIX, ROOT, Package
from identifiers import cpe_fields

FETCHED = ROOT / "third_party/.build"

NOTICE = """\
Phalanx is under the MIT license. ../sbom.cdx.json lists the other software in this archive, and
each folder here holds the license of one component.

Components under the LGPL are unmodified shared libraries in lib/phalanx, which you may replace with
your own builds. The launchers in bin/ link glibc statically: launcher.c is their whole source.

These are the sources of the components under the GPL or LGPL. Their folders here include the build
recipe with all patches, except that glibc's patches are in its source package.

"""

# The license files of these packages lack the copyright notice, so it is taken from a header.
COPYRIGHT_HEADERS = {"keyutils": "keyutils.h", "libabseil": "absl/base/config.h", "libgrpc": "grpc/grpc.h",
                     "lmdb": "lmdb.h", "openssl": "openssl/opensslv.h"}


def find(pattern: str, file: Path) -> str:
    match = re.search(pattern, file.read_text(), re.DOTALL)
    if not match:
        sys.exit(f"dist: {file} has no match for {pattern}")
    return match[0]


def name_of(package: Package) -> str:
    return "glibc" if package.name.startswith("sysroot_") else package.name


def source_url(package: Package) -> str:
    recipe = package.info / "recipe/rendered_recipe.yaml"
    if not recipe.exists():
        recipe = recipe.with_name("meta.yaml")
    url = find(rf"https://\S+-{re.escape(package.version)}\S*\.(rpm|tar\.\w+)", recipe)
    # glibc's recipe repacks a binary package of AlmaLinux.
    return re.sub(r"/\w+/os/(Packages/.+)\.\w+\.rpm$", r"/Source/\1.src.rpm", url)


def component(name: str, version: str, license_name: str, sha256: str = "") -> dict[str, object]:
    return {"type": "library", "name": name, "version": version,
            "licenses": [{"license": {"name": license_name}}],
            "hashes": [{"alg": "SHA-256", "content": sha256}] if sha256 else []}


def add_package(package: Package, licenses: Path) -> dict[str, object]:
    name = name_of(package)
    folder = licenses / name
    folder.mkdir()
    if (package.info / "licenses").exists():
        shutil.copytree(package.info / "licenses", folder, dirs_exist_ok=True)
    for file in package.files:
        if "share/licenses/" in str(file) and file.is_file():
            shutil.copy(file, folder)
    if not any(folder.iterdir()):
        sys.exit(f"dist: the package {package.name} has no license text")
    if name in COPYRIGHT_HEADERS:
        notice = find(r"Copyright .*?(?=\*/|\n\n|// --)", PREFIX / "include" / COPYRIGHT_HEADERS[name])
        (folder / "COPYRIGHT").write_text(re.sub(r"(?m)^( \*|//)[ \t]?", "", notice).strip() + "\n")
    if name == "libgrpc":
        shutil.copytree(FETCHED / "grpc_notices", folder, dirs_exist_ok=True)
    if "GPL" in package.license:
        shutil.copytree(package.info / "recipe", folder / "recipe")
    purl = f"pkg:conda/{package.name}@{package.version}?build={package.build}&channel=conda-forge"
    identifiers = cpe_fields(name, package.version) | {"purl": purl}
    return component(name, package.version, package.license, package.sha256) | identifiers


def add_other_components(licenses: Path) -> list[dict[str, object]]:
    """The code of others that does not come from conda-forge."""
    rows = (line.split() for line in (FETCHED / "sources").read_text().splitlines())
    fetched = {name: (version, sha256) for name, version, sha256 in rows}
    sources = [
        ("upb", fetched["grpc"], "BSD-3-Clause", FETCHED / "upb/LICENSE"),
        ("utf8_range", fetched["grpc"], "MIT", FETCHED / "upb/third_party/utf8_range/LICENSE"),
        ("civetweb", fetched["civetweb"], "MIT", FETCHED / "civetweb/LICENSE.md"),
        ("uplot", ("1.6.32", ""), "MIT", ROOT / "third_party/uplot/LICENSE"),
        ("diff", ("10.0.1", ""), "BSD-3-Clause", ROOT / "third_party/jsdiff/LICENSE"),
        ("libbsd", fetched["libbsd"], "BSD-3-Clause", FETCHED / "libbsd/COPYING"),
        ("llhttp", fetched["llhttp"], "MIT", FETCHED / "llhttp/LICENSE-MIT"),
        ("wslay", fetched["wslay"], "MIT", FETCHED / "wslay/COPYING"),
    ]
    components = []
    for name, (version, sha256), license_name, text in sources:
        (licenses / name).mkdir()
        shutil.copy(text, licenses / name)
        purl = f"pkg:{'npm' if name in ('uplot', 'diff') else 'generic'}/{name}@{version}"
        components.append(component(name, version, license_name, sha256) | cpe_fields(name, version) | {"purl": purl})
    return components


def write(doc: Path, version: str, packages: list[Package]) -> None:
    licenses = doc / "licenses"
    licenses.mkdir()
    sources = [f"  {name_of(package)}: {source_url(package)}\n" for package in packages if "GPL" in package.license]
    (licenses / "NOTICE").write_text(NOTICE + "".join(sources))
    shutil.copy(ROOT / "cmd/launcher/main.c", licenses / "launcher.c")
    for name in ("GPL-3", "LGPL-2.1", "LGPL-3"):
        shutil.copy(Path("/usr/share/common-licenses") / name, licenses)
    components = [add_package(package, licenses) for package in packages]
    bill = {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
            "metadata": {"component": component("phalanx", version, "MIT") | {"type": "application"}},
            "components": components + add_other_components(licenses)}
    (doc / "sbom.cdx.json").write_text(json.dumps(bill, indent=1) + "\n")
