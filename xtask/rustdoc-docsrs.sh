#!/bin/sh
# Stands in for the nightly rustdoc of docs.rs. If cargo itself saw this variable, it would compile
# most dependencies again.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@"
