//! The front door with resident records, on MySQL 9.

use crate::servers::inventory::check_resident;
use crate::support::backends::Backend;

#[tokio::test(flavor = "multi_thread")]
async fn resident_records_keep_large_ids_exact_and_errors_name_the_rejected_line() {
    check_resident(&Backend::mysql9().await).await;
}
