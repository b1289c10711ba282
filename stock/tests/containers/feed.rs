//! The change feed on MySQL 9.

crate::servers::feed::tests!(crate::support::backends::Backend::mysql9);
