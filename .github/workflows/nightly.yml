# Runs the parts of `.ci/run nightly` side by side, because a job may take six hours at most. The benchmarks need
# hardware that nobody shares, and are left out.
name: Nightly
on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        steps:
          - sim
          - model
          - fuzz
          - race
          - simulators
          - test busy
          - cachemodel
          - hooksmodel runsmodel
          - mutate
          - life
          - porcupine commit soak
          - e2e netns attack recover
          - witness brokers python redis java
          - units package
          - kubernetes
          - advisories
          - site
          - format vet lint api compat adapters weave cover portable benchtests
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: golang:1.27-bookworm
      # The tests make network namespaces, and overlay file systems, which cannot lie on the container's own.
      options: --privileged --volume /tmp
    env:
      SEED: ${{ github.run_number }}0000000 # the first seed; no step uses ten million, so no night repeats another
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # .ci/run compares with released commits
      - run: git config --global --add safe.directory '*' # the checkout belongs to another user
      # Debian lacks Kubernetes, MySQL, mdBook and our versions of Python and Java, so they come from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
      - name: SEED=${{ env.SEED }} .ci/run nightly ${{ matrix.steps }}
        run: bash .ci/run nightly ${{ matrix.steps }}
