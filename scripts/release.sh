#!/usr/bin/env bash
# The steps of a release, which .github/workflows/release.yml runs for a tag.
#
#   release.sh tag       check that GITHUB_REF_NAME agrees with the version and the changelog
#   release.sh files     copy what `make dist` built to build/release, with the SBOM and checksums
#   release.sh image     build and push this architecture's image
#   release.sh publish   join both images under one tag, push the chart, and create the GitHub
#                        release with the files of both architectures
#
# The last two take the repository's name, the tag and a token from GitHub's variables.
# RELEASE_REGISTRY names another registry than GitHub's.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=$(sed -n 's/^project(phalanx VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
files=build/release
registry=${RELEASE_REGISTRY:-ghcr.io}

fail() {
    echo "release: $*" >&2
    exit 1
}

names_for() { # architecture
    echo "phalanx-$version-"{linux,symbols}"-$1.tar.gz" "phalanx_${version}_$1.deb"
}

write_checksums() {
    (cd $files && sha256sum phalanx* >SHA256SUMS)
}

collect_files() {
    local architecture name
    architecture=$(dpkg --print-architecture)
    rm -rf $files
    mkdir $files
    for name in $(names_for "$architecture"); do
        cp "build/$name" $files
    done
    cp build/dist/root/share/doc/phalanx/sbom.cdx.json "$files/phalanx-$version-$architecture.cdx.json"
    cp "third_party/release-$(uname -m).lock" "$files/phalanx-$version-$architecture.lock"
    write_checksums
}

check_tag() {
    [ "${GITHUB_REF_NAME:?}" = "v$version" ] ||
        fail "the tag is $GITHUB_REF_NAME, but CMakeLists.txt has version $version"
    grep -qxF "## $version" CHANGELOG.md || fail "CHANGELOG.md needs the heading '## $version'"
}

# Sets `image`. Nothing is pushed for a tag that disagrees with the sources.
log_in() {
    : "${GITHUB_REPOSITORY:?}" "${GITHUB_REF_NAME:?}" "${GITHUB_SHA:?}" "${GITHUB_SERVER_URL:?}" \
        "${GITHUB_ACTOR:?}" "${GH_TOKEN:?}"
    check_tag
    image=$registry/${GITHUB_REPOSITORY,,} # image names are in lower case
    docker login "$registry" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
}

push_image() {
    local tag
    tag=$image:$version-$(dpkg --print-architecture)
    docker build --target runtime --tag "$tag" --build-arg "PHALANX_COMMIT=${GITHUB_SHA:0:12}" \
        --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
        --label "org.opencontainers.image.version=$version" \
        --label "org.opencontainers.image.revision=$GITHUB_SHA" .
    docker run --rm "$tag" phalanx version
    docker push "$tag"
}

# The packaged chart installs this release's image by default.
package_chart() {
    local chart=build/chart
    rm -rf $chart
    cp -rL deploy/helm/phalanx $chart
    sed -i "/^image:/,/^[a-z]/s|^  repository:.*|  repository: $image|" $chart/values.yaml
    grep -qxF "  repository: $image" $chart/values.yaml || fail "the chart has no image.repository"
    helm package $chart --version "$version" --app-version "$version" --destination $files
}

publish() {
    local architecture name
    for architecture in amd64 arm64; do
        for name in $(names_for $architecture) "phalanx-$version-$architecture.cdx.json"; do
            [ -s "$files/$name" ] || fail "$files/$name is missing; run \`make release-files\` on $architecture"
        done
    done
    package_chart
    write_checksums
    docker buildx imagetools create --tag "$image:$version" --tag "$image:latest" \
        "$image:$version-"{amd64,arm64}
    helm push "$files/phalanx-$version.tgz" "oci://$image/charts" # it uses Docker's login
    awk -v heading="## $version" '/^## / { is_in = $0 == heading; next } is_in' CHANGELOG.md |
        sed -E "s,\]\(([^):#]+[)#]),]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/v$version/\1,g" |
        gh release create "v$version" --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "Phalanx $version" --notes-file - $files/*
}

case "${1:-}" in
    tag) check_tag ;;
    files) collect_files ;;
    image) log_in; push_image ;;
    publish) log_in; publish ;;
    *) fail "usage: scripts/release.sh tag|files|image|publish" ;;
esac
