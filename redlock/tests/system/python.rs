//! Tests with clients in Python.

mod interop;
