# Each change passes .ci/run. A tag like v0.2.0 also makes a release: packages, image, checksums.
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
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: golang:1.26-bookworm
      options: --privileged # the tests make network namespaces
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # .ci/run compares with released commits
      - run: git config --global --add safe.directory '*' # the checkout belongs to another user
      - run: bash .ci/run

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: check
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE: ghcr.io/${{ github.repository }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - run: make release IMAGE="$IMAGE:$GITHUB_REF_NAME"
      - name: Image
        run: |
          echo "$GH_TOKEN" | docker login ghcr.io -u "$GITHUB_ACTOR" --password-stdin
          docker push "$IMAGE:$GITHUB_REF_NAME"
      - name: Release
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes release/*
