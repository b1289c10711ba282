//! A package for the model and the simulation of `redlock`, because only they need an optimised
//! build. See `tests/`.
