//! Takes the place of the engine in builds without the feature `containers`.

use std::net::{IpAddr, SocketAddr};

use super::{Action, Recipe};
use crate::error::FaultError;

/// No container can exist in this build.
#[derive(Debug)]
pub(super) enum Container {}

impl Container {
    pub(super) async fn start(_: &Recipe, _: &str, _: SocketAddr) -> Result<Self, FaultError> {
        let advice = "this build cannot start containers: add `--features testkit/containers`";
        Err(FaultError::Container(advice.to_owned()))
    }

    pub(super) async fn act(&self, _: Action) -> Result<(), FaultError> {
        match *self {}
    }

    pub(super) async fn is_running(&self) -> Result<bool, FaultError> {
        match *self {}
    }

    pub(super) async fn ip(&self) -> Result<IpAddr, FaultError> {
        match *self {}
    }

    pub(super) async fn log(&self) -> Result<String, FaultError> {
        match *self {}
    }
}
