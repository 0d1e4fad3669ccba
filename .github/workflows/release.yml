# A tag such as v0.2.0 becomes a release. SECURITY.md explains how users verify its files.
name: release
on:
  push: {tags: ["v*"]}

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  build:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with: {fetch-depth: 0, persist-credentials: false}
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with: {go-version: "1.27", check-latest: true, cache: false} # a release must not use other jobs' caches
    - run: make dist
    - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
      with: {name: dist, path: dist/, if-no-files-found: error}

  image:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with: {persist-credentials: false}
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with: {go-version: "1.27", check-latest: true, cache: false}
    - run: make publish-image
      env:
        TAG: ${{ github.ref_name }}
        GH_TOKEN: ${{ github.token }}

  # Only this job may sign and publish files, and it runs none of the build tools.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write # for the release
      id-token: write # for the certificate with which Sigstore signs
      attestations: write
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with: {persist-credentials: false}
    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with: {name: dist, path: dist}
    - uses: actions/attest@508db95dd578ae2727ebd6217d5ba78e4fbda05d # v4.2.1
      with: {subject-path: dist/*}
    - run: make publish
      env:
        TAG: ${{ github.ref_name }}
        GH_TOKEN: ${{ github.token }}
