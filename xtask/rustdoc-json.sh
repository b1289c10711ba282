#!/bin/sh
# Stands in for rustdoc, and writes JSON. Stable Rust allows that only with RUSTC_BOOTSTRAP. If cargo
# itself saw this variable, it would compile most dependencies again.
RUSTC_BOOTSTRAP=1 exec rustdoc -Z unstable-options --output-format json "$@"
