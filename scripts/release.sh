#!/usr/bin/env bash
# The steps of a release, which .github/workflows/release.yml runs for a tag.
#
#   release.sh tag       check that GITHUB_REF_NAME agrees with the version and the changelog
#   release.sh files     copy what `make dist` built to build/release, with the SBOM and checksums
#   release.sh image     push this architecture's two images, made from the archive in build/release
#   release.sh stage     join the architectures under the version's tags, add the chart to
#                        build/release, and write the digests that are to be attested to GITHUB_OUTPUT
#   release.sh publish   push the chart and create the GitHub release. The tags `latest` and `etcd`
#                        move only for the newest version
#
# arm64 is included if its files are in build/release.
# The last three take the repository's name, the tag and a token from GitHub's variables.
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

check_files() { # architecture
    local name
    for name in $(names_for "$1") "phalanx-$version-$1.cdx.json"; do
        [ -s "$files/$name" ] || fail "$files/$name is missing; run \`make release-files\` on $1"
    done
}

has_arm64() {
    compgen -G "$files/*arm64*" >/dev/null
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

push_image() { # stage tag
    docker build --target "$1" --tag "$2" --build-arg PROGRAMS=phalanx-programs \
        --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
        --label "org.opencontainers.image.version=$version" \
        --label "org.opencontainers.image.revision=$GITHUB_SHA" .
    docker run --rm "$2" phalanx version
    docker push "$2"
}

push_images() {
    local architecture programs=build/programs
    architecture=$(dpkg --print-architecture)
    check_files "$architecture"
    rm -rf $programs
    mkdir $programs
    tar -xpzf "$files/phalanx-$version-linux-$architecture.tar.gz" -C $programs --strip-components=1
    tar -cf $programs.tar --owner=0 --group=0 -C $programs .
    docker import $programs.tar phalanx-programs
    push_image runtime "$image:$version-$architecture"
    push_image etcd "$image:$version-etcd-$architecture"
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

join_images() { # output tag
    local digest sources=("$2-amd64")
    ! has_arm64 || sources+=("$2-arm64")
    docker buildx imagetools create --tag "$2" "${sources[@]}"
    digest=$(docker buildx imagetools inspect --format '{{json .Manifest.Digest}}' "$2")
    echo "$1=${digest//\"/}" >>"$GITHUB_OUTPUT"
}

stage() {
    check_files amd64
    ! has_arm64 || check_files arm64
    package_chart
    write_checksums
    echo "image=$image" >>"${GITHUB_OUTPUT:?}"
    join_images digest "$image:$version"
    join_images etcd-digest "$image:$version-etcd"
}

release_notes() {
    awk -v heading="## $version" '/^## / { is_in = $0 == heading; next } is_in' CHANGELOG.md |
        sed -E "s,\]\(([^):#]+[)#]),]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/v$version/\1,g"
    has_arm64 || echo "This release has no files or images for arm64, because that build failed."
}

publish() {
    local released newest is_newest=false
    [ -s "$files/phalanx-$version.tgz" ] || fail "the chart is missing; run \`make release-stage\`"
    released=$(gh release list --repo "$GITHUB_REPOSITORY" --exclude-drafts --exclude-pre-releases \
        --limit 1000 --json tagName --jq '.[].tagName')
    newest=$(printf '%s\n' "$released" "v$version" | grep -xE 'v[0-9.]+' | sort --version-sort | tail -1)
    if [ "$newest" = "v$version" ]; then
        is_newest=true
        docker buildx imagetools create --tag "$image:latest" "$image:$version"
        docker buildx imagetools create --tag "$image:etcd" "$image:$version-etcd"
    fi
    helm push "$files/phalanx-$version.tgz" "oci://$image/charts" # it uses Docker's login
    release_notes | gh release create "v$version" --repo "$GITHUB_REPOSITORY" --verify-tag \
        --latest=$is_newest --title "Phalanx $version" --notes-file - $files/*
}

case "${1:-}" in
    tag) check_tag ;;
    files) collect_files ;;
    image) log_in; push_images ;;
    stage) log_in; stage ;;
    publish) log_in; publish ;;
    *) fail "usage: scripts/release.sh tag|files|image|stage|publish" ;;
esac
