#!/usr/bin/env bash
# The steps of a release, which .github/workflows/release.yml runs for a tag.
#
#   release.sh tag       check that GITHUB_REF_NAME agrees with the version and the changelog
#   release.sh files     copy what `make dist` built to build/release, with the SBOM and checksums
#   release.sh image     build this architecture's two images from the archive in build/release, and
#                        save them in build/images
#   release.sh stage     join the architectures' images, add the chart to build/release, and write
#                        the digests that are to be attested to GITHUB_OUTPUT; needs skopeo and jq
#   release.sh publish   push the images and the chart, and create the GitHub release. The tags
#                        `latest` and `etcd` move only for the newest version
#
# Only `publish` uploads anything, and it can be repeated after a failure. arm64 is included if its
# files are in build/release. The last three steps read GitHub's variables.
# RELEASE_REGISTRY names another registry than GitHub's.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=$(sed -n 's/^project(phalanx VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
files=build/release
images=build/images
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

# Sets `image`.
read_variables() {
    : "${GITHUB_REPOSITORY:?}" "${GITHUB_SHA:?}" "${GITHUB_SERVER_URL:?}"
    image=$registry/${GITHUB_REPOSITORY,,} # image names are in lower case
}

save_image() { # stage architecture
    local tag=phalanx-release:$1
    docker build --target "$1" --tag "$tag" --build-arg PROGRAMS=phalanx-programs \
        --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
        --label "org.opencontainers.image.version=$version" \
        --label "org.opencontainers.image.revision=$GITHUB_SHA" .
    docker run --rm "$tag" phalanx version
    docker save --output "$images/$1-$2.tar" "$tag"
}

save_images() {
    local architecture programs=build/programs
    architecture=$(dpkg --print-architecture)
    check_files "$architecture"
    rm -rf $programs
    mkdir -p $programs $images
    tar -xpzf "$files/phalanx-$version-linux-$architecture.tar.gz" -C $programs --strip-components=1
    tar -cf $programs.tar --owner=0 --group=0 -C $programs .
    docker import $programs.tar phalanx-programs
    save_image runtime "$architecture"
    save_image etcd "$architecture"
}

# The packaged chart installs this release's image by default, and its alerts link to this release's runbook.
package_chart() {
    local chart=build/chart
    local runbook=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/v$version/docs/reference/runbook.md
    rm -rf $chart
    cp -rL deploy/helm/phalanx $chart
    sed -i "/^image:/,/^[a-z]/s|^  repository:.*|  repository: $image|" $chart/values.yaml
    grep -qxF "  repository: $image" $chart/values.yaml || fail "the chart has no image.repository"
    sed -i "s|^  runbookUrl: \"\"|  runbookUrl: $runbook|" $chart/values.yaml
    helm package $chart --version "$version" --app-version "$version" --destination $files
}

# Moves one architecture's image into the folder, and prints its entry for the manifest list.
add_image() { # folder architecture
    local part=$1-$2 sha256
    skopeo copy --quiet --dest-compress "docker-archive:$part.tar" "dir:$part"
    sha256=$(sha256sum "$part/manifest.json" | cut -d' ' -f1)
    jq --arg digest "sha256:$sha256" --argjson size "$(wc -c <"$part/manifest.json")" --arg architecture "$2" \
        '{mediaType, $digest, $size, platform: {os: "linux", $architecture}}' "$part/manifest.json"
    mv "$part/manifest.json" "$part/$sha256.manifest.json"
    mv "$part"/* "$1"
}

# Makes a folder with one multi-architecture image, so that its digest is known before it is pushed.
# The image keeps Docker's format, because a conversion to OCI drops the HEALTHCHECK.
join_images() { # stage output
    local folder=$images/$1 type=application/vnd.docker.distribution.manifest.list.v2+json architecture
    rm -rf "$folder"
    mkdir "$folder"
    for architecture in amd64 $(has_arm64 && echo arm64); do
        add_image "$folder" "$architecture"
    done | jq --slurp --arg type $type '{schemaVersion: 2, mediaType: $type, manifests: .}' >"$folder/manifest.json"
    echo "$2=sha256:$(sha256sum "$folder/manifest.json" | cut -d' ' -f1)" >>"$GITHUB_OUTPUT"
}

stage() {
    check_files amd64
    ! has_arm64 || check_files arm64
    package_chart
    write_checksums
    echo "image=$image" >>"${GITHUB_OUTPUT:?}"
    join_images runtime digest
    join_images etcd etcd-digest
}

release_notes() {
    awk -v heading="## $version" '/^## / { is_in = $0 == heading; next } is_in' CHANGELOG.md |
        sed -E "s,\]\(([^):#]+[)#]),]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/v$version/\1,g"
    has_arm64 || echo "This release has no files or images for arm64, because that build failed."
}

releases() { # is_draft
    gh release list --repo "$GITHUB_REPOSITORY" --exclude-pre-releases --limit 1000 --json tagName,isDraft \
        --jq ".[] | select(.isDraft == $1) | .tagName"
}

# Only the repository's maintainers see a draft. A failed run may have left one.
upload_draft() {
    local drafts
    drafts=$(releases true)
    ! grep -qxF "v$version" <<<"$drafts" || gh release delete "v$version" --repo "$GITHUB_REPOSITORY" --yes
    release_notes | gh release create "v$version" --repo "$GITHUB_REPOSITORY" --verify-tag --draft \
        --title "Phalanx $version" --notes-file - $files/*
}

push_image() { # stage tag
    skopeo copy --all --preserve-digests --retry-times 3 "dir:$images/$1" "docker://$image:$2"
}

publish() {
    local released newest is_newest=false
    check_tag
    [ -s "$files/phalanx-$version.tgz" ] || fail "the chart is missing; run \`make release-stage\`"
    released=$(releases false)
    ! grep -qxF "v$version" <<<"$released" || fail "v$version is already released"
    newest=$(printf '%s\n' "$released" "v$version" | grep -xE 'v[0-9.]+' | sort --version-sort | tail -1)
    # skopeo and helm use Docker's login.
    docker login "$registry" --username "${GITHUB_ACTOR:?}" --password-stdin <<<"${GH_TOKEN:?}"
    upload_draft

    push_image runtime "$version"
    push_image etcd "$version-etcd"
    helm push "$files/phalanx-$version.tgz" "oci://$image/charts"
    if [ "$newest" = "v$version" ]; then
        is_newest=true
        push_image runtime latest
        push_image etcd etcd
    fi
    gh release edit "v$version" --repo "$GITHUB_REPOSITORY" --draft=false --latest=$is_newest
}

case "${1:-}" in
    tag) check_tag ;;
    files) collect_files ;;
    image) read_variables; save_images ;;
    stage) read_variables; stage ;;
    publish) read_variables; publish ;;
    *) fail "usage: scripts/release.sh tag|files|image|stage|publish" ;;
esac
