name: Set up
description: Selects the tested Rust, restores the built dependencies, and installs the test runner without compiling it.
inputs:
  key:
    description: What tells the jobs of a matrix apart. They build different things, and a cache keeps only the first one's.
    default: ""
runs:
  using: composite
  steps:
    # The variable overrides rust-toolchain.toml, whose `stable` would bring new lints with each Rust release.
    - name: Select the Rust version of Cargo.toml
      shell: bash
      run: |
        version=$(grep '^rust-version' Cargo.toml | cut -d '"' -f 2)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt --no-self-update
        echo "RUSTUP_TOOLCHAIN=$version" >> "$GITHUB_ENV"
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.key }}
    - uses: taiki-e/install-action@v2
      with:
        tool: cargo-nextest
