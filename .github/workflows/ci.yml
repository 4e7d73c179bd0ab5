name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # .ci/run expects root on Debian, and starts a docker engine of its own.
    container:
      image: golang:1.26-bookworm
      options: --privileged --cgroupns=host --init
      volumes: [/var/lib/docker]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 22
          package-manager-cache: false
      - uses: goreleaser/goreleaser-action@v7
        with:
          version: v2.11.2
          install-only: true
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

  lint:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - uses: golangci/golangci-lint-action@v9
        with:
          version: v2.12.2
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
