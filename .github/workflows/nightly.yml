# Checks that take too long for each change, or that can fail without one.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_PROFILE_DEV_DEBUG: "false"

jobs:
  ignored-tests:
    strategy:
      fail-fast: false
      matrix:
        command:
          - beside
          - test -- --run-ignored only bigger_ a_million_rows own_provider::
    runs-on: ubuntu-24.04
    container:
      image: rust:1-bookworm
      options: --init
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          # `beside` builds the releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/setup
      - run: cargo xtask ${{ matrix.command }}

  oldest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install 1.88 --profile minimal
      - run: cargo +1.88 build --locked -p redlock --features cli,metrics,sim,tls

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - run: cargo test --locked -p redlock

  windows:
    runs-on: windows-2025
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
      - run: cargo check --locked -p redlock --features cluster,metrics,sentinel,sim,tls
      - name: The command says that it needs Unix
        run: |
          cargo check --locked -p redlock --features cli 2> errors.txt && exit 1
          grep 'works only on Unix' errors.txt

  oldest-databases:
    strategy:
      fail-fast: false
      matrix:
        image: ["mysql:8.0", "mariadb:10.6"]
    runs-on: ubuntu-24.04
    container:
      image: rust:1-bookworm
      options: --init
    services:
      database:
        image: ${{ matrix.image }}
        env:
          MYSQL_ALLOW_EMPTY_PASSWORD: "yes"
    env:
      TEST_DATABASE_URL: mysql://root@database/
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: "cargo xtask test -- servers::store:: checks::"

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny
      - run: cargo deny check advisories
