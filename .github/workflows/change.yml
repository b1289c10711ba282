# The checks of `.ci/run`, side by side, and all container tests.
name: Change

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # Debian has a package for each program that the tests need.
  check:
    strategy:
      fail-fast: false
      matrix:
        command: [lint, test, test --long]
    runs-on: ubuntu-26.04
    container:
      image: rust:1.100-bookworm
      # Tests kill processes, whose orphans need a parent.
      options: --init
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
        with:
          key: ${{ matrix.command }}
      - run: cargo xtask ${{ matrix.command }}

  # These tests start containers, so they cannot run inside one.
  containers:
    runs-on: ubuntu-26.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      # It installs MySQL's mysqlbinlog.
      - uses: mamba-org/setup-micromamba@v3
      - run: "cargo xtask test --require containers -- containers::"
