name: Set up
description: Selects the tested Rust, restores the built dependencies, and installs the test runner without compiling it.
inputs:
  key:
    description: What tells the jobs of a matrix apart. They build different things, and a cache keeps only the first one's.
    default: ""
runs:
  using: composite
  steps:
    - name: Install the Rust of rust-toolchain.toml
      shell: bash
      run: rustup toolchain install --no-self-update
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.key }}
    - uses: taiki-e/install-action@v2
      with:
        tool: cargo-nextest
