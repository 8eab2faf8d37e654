"""The CPE names under which the National Vulnerability Database files advisories for each component.

Scanners have no advisories for a conda package URL, so they need these names."""

import sys

# Each name is vendor:product. An empty list means that no name is known; ADVISORIES.md lists those components.
PRODUCTS = {
    "c-ares": ["c-ares:c-ares", "c-ares_project:c-ares"],
    "civetweb": ["civetweb_project:civetweb"],
    "diff": [],  # jsdiff; scanners match its npm package URL
    "glibc": ["gnu:glibc"],
    "isa-l": [],
    "json-c": ["json-c:json-c", "json-c_project:json-c"],
    "keyutils": ["keyutils_project:keyutils"],
    "krb5": ["mit:kerberos_5"],
    "libabseil": ["abseil:common_libraries"],
    "libbsd": ["freedesktop:libbsd"],
    "libcurl": ["haxx:curl", "haxx:libcurl"],
    "libexpat": ["libexpat_project:libexpat"],
    "libgcc": ["gnu:gcc"],
    "libgrpc": ["grpc:grpc"],
    "libnghttp2": ["nghttp2:nghttp2"],
    "libprotobuf": ["google:protobuf", "google:protobuf-cpp"],
    "libre2-11": [],
    "libsodium": ["libsodium:libsodium", "libsodium_project:libsodium"],
    "libssh2": ["libssh2:libssh2"],
    "libstdcxx": ["gnu:gcc"],
    "libxcrypt": [],
    "libzlib": ["zlib:zlib"],
    "llhttp": ["llhttp:llhttp"],
    "lmdb": [],
    "openssl": ["openssl:openssl"],
    "upb": [],
    "uplot": [],  # scanners match its npm package URL
    "utf8_range": [],
    "wslay": [],
    "yaml": ["pyyaml:libyaml"],
    "zstd": ["facebook:zstandard"],
}


def cpe(product: str, version: str) -> str:
    if product == "google:protobuf":  # release 35.1 contains the C++ library 7.35.1
        version = version.partition(".")[2]
    return f"cpe:2.3:a:{product}:{version}:*:*:*:*:*:*:*"


def cpe_fields(name: str, version: str) -> dict[str, object]:
    """A CycloneDX component has one CPE name. Grype reads further ones from its properties."""
    if name not in PRODUCTS:
        sys.exit(f"dist: add the CPE names of {name} to scripts/dist/identifiers.py")
    if not PRODUCTS[name]:
        return {}
    first, *others = (cpe(product, version) for product in PRODUCTS[name])
    return {"cpe": first, "properties": [{"name": "syft:cpe23", "value": other} for other in others]}
