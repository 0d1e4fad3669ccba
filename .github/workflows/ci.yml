# The steps of `.ci/run all` in parallel, plus fuzzing and a vulnerability scan.
name: ci
on:
  push: {branches: [main]}
  pull_request:
  workflow_call: # by release.yml

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        target:
        - build
        - lint
        - vulncheck
        - test
        - test RACE=1
        - e2e
        - e2e E2ESUITES=./manual
        - e2e E2ESUITES=./upgrade E2E_LONG=1
        - lifecycle-check
        - recipes-check
        - torture-quick
        - api-check
        - deploy-check
        - bench-quick
        - fuzz FUZZTIME=10s
        - library-proofs
        - install-check
        - dist-check
        - smoke
        - dist
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with: {fetch-depth: 0, persist-credentials: false} # tests build the last release from the history
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with: {go-version: "1.27", check-latest: true, cache-dependency-path: "**/go.sum"}
    # Tests create network namespaces and file systems, which requires root.
    - run: sudo -E env "PATH=$PATH" make test-tools ${{ matrix.target }}
      env: {E2E_STRICT: 1}

  platforms:
    name: make smoke on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    # On Windows, this selects Git's bash and not that of WSL.
    defaults:
      run: {shell: bash}
    steps:
    # On Windows, the checkout would end the scripts' lines with carriage returns.
    - run: git config --global core.autocrlf false
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with: {persist-credentials: false}
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with: {go-version: "1.27", check-latest: true, cache-dependency-path: "**/go.sum"}
    - run: bash scripts/smoke.sh
