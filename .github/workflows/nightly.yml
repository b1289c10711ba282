# The checks of `cargo xtask prerelease` side by side, and the platforms that one machine lacks.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        check: [features, oldest-dependencies, advisories, beside]
    runs-on: ubuntu-26.04
    container:
      image: rust:1.100-bookworm
      options: --init
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          # `beside` builds the last release from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/setup
        with:
          key: ${{ matrix.check }}
      - run: cargo xtask prerelease ${{ matrix.check }}

  # These checks start containers, so they cannot run inside one.
  containers:
    strategy:
      fail-fast: false
      matrix:
        check: [oldest-mysql, oldest-mariadb, newest-mysql, newest-mariadb, slow-tests]
    runs-on: ubuntu-26.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
        with:
          key: ${{ matrix.check }}
      # The runner's MySQL conflicts with MariaDB's packages, which also refuse its data folder.
      - name: Remove the runner's MySQL
        if: matrix.check == 'slow-tests'
        run: |
          sudo apt-get purge --yes 'mysql-server*' 'mysql-client*'
          sudo rm -rf /var/lib/mysql
      # It installs MySQL's mysqlbinlog.
      - if: matrix.check == 'slow-tests'
        uses: mamba-org/setup-micromamba@v3
      - run: cargo xtask prerelease ${{ matrix.check }}

  macos:
    runs-on: macos-26
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - name: The README's first command
        run: cargo run --profile quick -p stock -- demo
      - run: cargo test --locked -p redlock

  windows:
    runs-on: windows-2025
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - name: The README's first command
        run: cargo run --profile quick -p stock -- demo
      - run: cargo check --locked -p redlock --features cluster,metrics,sentinel,sim,tls
      - name: The command says that it needs Unix
        run: |
          cargo check --locked -p redlock --features cli 2> errors.txt && exit 1
          grep 'works only on Unix' errors.txt
