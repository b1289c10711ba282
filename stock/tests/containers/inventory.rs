//! The front door with resident records, on MySQL 9.

use crate::servers::inventory::check_resident;
use crate::support::backends::Backend;

#[tokio::test(flavor = "multi_thread")]
async fn resident_records_keep_large_ids_and_name_refused_lines() {
    check_resident(&Backend::mysql9().await).await;
}
