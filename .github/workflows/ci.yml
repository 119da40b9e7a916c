# Each change passes .ci/run. A tag like v0.6.0 also makes a release: packages, wheel, image, checksums, adapters' tags,
# and the manual's site.
name: CI
on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        job: [first-lane, second-lane, rest]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm # the latest patch release
      # The tests make network namespaces, and overlay file systems, which cannot lie on the container's own.
      options: --privileged --volume /tmp
    outputs:
      go: ${{ steps.go.outputs.version }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # .ci/run compares with released commits
      - run: git config --global --add safe.directory '*' # the checkout belongs to another user
      - uses: mamba-org/setup-micromamba@v3 # Debian lacks our versions of Python, Java and Node.js
      - run: bash .ci/run job ${{ matrix.job }}
      - id: go
        run: go env GOVERSION | sed 's/^go/version=/' >>"$GITHUB_OUTPUT"

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: check
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the next step compares with the commit that the adapters require
      - run: bash packaging/check-release.sh "$GITHUB_REF_NAME"
      - uses: actions/setup-go@v7
        with:
          go-version: ${{ needs.check.outputs.go }} # go.mod names the oldest Go, which lacks security fixes
      - run: bash .ci/run advisories
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: docker/setup-qemu-action@v4 # the Dockerfile runs the program once
      - uses: mamba-org/setup-micromamba@v3
      - name: Site # a broken link ends the release before anything is published
        run: make site REF="$GITHUB_REF_NAME"
      - uses: actions/upload-pages-artifact@v5
        with:
          path: dist/site
      - name: Packages
        run: bash packaging/release.sh
      - name: Wheel
        run: |
          # pip builds inside the folder, and Go would mark the image's program as modified.
          cp -r clients/python "$RUNNER_TEMP/python"
          python3 -m pip wheel --no-deps --wheel-dir release "$RUNNER_TEMP/python"
          cd release && sha256sum -- *.whl >>SHA256SUMS
      - name: Image
        run: |
          echo "$GH_TOKEN" | docker login ghcr.io -u "$GITHUB_ACTOR" --password-stdin
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$GITHUB_REF_NAME
          for arch in amd64 arm64; do
            GOARCH=$arch DOCKER_DEFAULT_PLATFORM=linux/$arch make image IMAGE="$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Adapters
        run: |
          tags=$(bash packaging/tag-adapters.sh "$GITHUB_REF_NAME")
          xargs git push --atomic origin <<<"$tags"
      - name: Release
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes release/*

  # In the repository's settings, the source of Pages has to be GitHub Actions, and the environment github-pages has to
  # allow the tags v*.
  site:
    needs: release
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.pages.outputs.page_url }}
    steps:
      - id: pages
        uses: actions/deploy-pages@v5
