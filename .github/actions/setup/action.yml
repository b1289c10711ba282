name: Set up
description: Restores the built dependencies, and installs the test runner without compiling it.
runs:
  using: composite
  steps:
    - uses: Swatinem/rust-cache@v2
    - uses: taiki-e/install-action@v2
      with:
        tool: cargo-nextest
