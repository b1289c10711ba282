//! Gives a variant another SKU.

use axum::Json;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::input::{Body, LineCount};
use crate::service::app::App;
use crate::service::problem::Problem;

/// A new SKU for a variant.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
#[schema(example = json!({"from": "TEE-L", "to": "TEE-RED-L"}))]
pub(super) struct Rename {
    /// The current SKU.
    #[schema(min_length = 1, max_length = 128, example = "TEE-L")]
    from: String,
    /// The new SKU: up to 128 bytes, without control characters or surrounding spaces.
    #[schema(min_length = 1, max_length = 128, example = "TEE-RED-L")]
    to: String,
}

impl LineCount for Rename {}

/// A variant and its current SKU.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Renamed {
    #[schema(example = "TEE-RED-L")]
    sku: String,
    variant_id: u64,
}

/// Rename a SKU
///
/// The old SKU keeps working, and other instances show the new one within five minutes. If another
/// variant has ever used the new SKU, you get 409 `already_exists`. Retrying is safe: if `from` is
/// a former SKU and `to` names the same variant, nothing changes.
#[utoipa::path(
    post, path = "/v1/skus/rename", tag = "stocks", request_body = Rename,
    responses((status = 200, description = "The variant and its current SKU", body = Renamed))
)]
pub(super) async fn rename_sku(
    State(app): State<App>,
    Body(rename, permit): Body<Rename>,
) -> Result<Json<Renamed>, Problem> {
    let inventory = app.inventory.clone();
    let rename = async move {
        inventory
            .rename_sku_returning_binding(&rename.from, &rename.to)
            .await
    };
    let binding = app.run_write(permit, rename).await?;
    Ok(Json(Renamed {
        sku: binding.sku.to_string(),
        variant_id: binding.variant_id.get(),
    }))
}
