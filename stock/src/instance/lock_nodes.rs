//! The list of lock nodes, in the forms in which the database stores it.

use redlock::internals::address_and_database;
use url::Url;

use crate::store::LockNodes;
use crate::timing::DEFAULT_LEASE_TTL;

/// Whether the URL's scheme, in lower case, ends with `suffix`.
fn scheme_ends_with(url: &str, suffix: &str) -> bool {
    let scheme = url.split("://").next().unwrap_or_default();
    scheme.to_ascii_lowercase().ends_with(suffix)
}

/// Summarises the nodes themselves, however their URLs are written.
pub(crate) fn parsed_lock_nodes(urls: &[String]) -> LockNodes {
    summarise_parsed(urls, "")
}

/// `default_database` is the text for database 0.
fn summarise_parsed(urls: &[String], default_database: &str) -> LockNodes {
    let nodes = urls.iter().filter_map(|url| address_and_database(url));
    let text = |(address, database)| match database {
        0 => format!("{address}{default_database}"),
        _ => format!("{address}/{database}"),
    };
    LockNodes::new(nodes.map(text), DEFAULT_LEASE_TTL)
}

/// Summarises the URLs as they are written, without their logins. Every release stores this form.
/// Its lease time is always [`DEFAULT_LEASE_TTL`], so that instances with different values of
/// `STOCK_LOCK_TTL` still match.
pub fn lock_nodes(urls: &[String]) -> LockNodes {
    if urls.is_empty() {
        return LockNodes::new(["in-process"], DEFAULT_LEASE_TTL);
    }
    LockNodes::new(
        urls.iter()
            .map(|url| strip_credentials(&strip_multi_host_credentials(url))),
        DEFAULT_LEASE_TTL,
    )
}

/// Like [`lock_nodes`], in the other forms that a database may have stored for the same nodes. A
/// space in a Sentinel's service can also be written as `%20`, and the form of version 0.1.3 still
/// includes some cluster and Sentinel passwords.
pub(super) fn lock_nodes_in_other_forms(urls: &[String]) -> [LockNodes; 5] {
    let respelled = |from, to| {
        let respell = |url: &String| {
            // The path starts after the third slash.
            let path = url.splitn(4, '/').nth(3).unwrap_or_default();
            url[..url.len() - path.len()].to_owned() + &path.replace(from, to)
        };
        lock_nodes(&Vec::from_iter(urls.iter().map(respell)))
    };
    let with_passwords = LockNodes::new(
        urls.iter().map(|url| strip_credentials(url)),
        DEFAULT_LEASE_TTL,
    );
    [
        respelled(" ", "%20"),
        respelled("%20", " "),
        with_passwords,
        parsed_lock_nodes(urls),
        summarise_parsed(urls, "/0"),
    ]
}

/// Removes the credentials from a cluster or Sentinel URL. This is done by hand, because a URL with
/// several ports does not parse as a standard URL.
fn strip_multi_host_credentials(url: &str) -> String {
    let has_several_hosts = scheme_ends_with(url, "+cluster") || scheme_ends_with(url, "+sentinel");
    let Some((scheme, rest)) = url.split_once("://").filter(|_| has_several_hosts) else {
        return url.to_owned();
    };
    let rest = rest.split('?').next().unwrap_or_default();
    format!("{scheme}://{}", rest.rsplit('@').next().unwrap_or_default())
}

fn strip_credentials(url: &str) -> String {
    let Ok(mut parsed) = Url::parse(url) else {
        return url.to_owned();
    };
    // Remove the credentials. That fails only for a URL without a host, which has no credentials.
    let _ = (parsed.set_password(None), parsed.set_username(""));
    parsed.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_node_urls_are_compared_without_their_credentials() {
        assert_eq!(
            strip_credentials("redis://me:one@a:1/2"),
            strip_credentials("redis://:two@a:1/2")
        );
        assert_ne!(
            strip_credentials("redis://a:1/2"),
            strip_credentials("redis://a:1/3")
        );
        assert_ne!(
            strip_credentials("redis://a:1"),
            strip_credentials("redis://b:1")
        );
    }

    #[test]
    fn sentinel_and_cluster_lock_node_urls_are_compared_without_their_credentials() {
        let nodes = |url: &str| lock_nodes(&[url.to_owned()]);
        let plain = "redis+sentinel://a:1,b:2/locks";
        let with_logins = "redis+sentinel://me:one@a:1,b:2/locks?sentinel_password=two";
        assert_eq!(nodes(plain), nodes(with_logins));
        assert_eq!(
            nodes(plain),
            lock_nodes_in_other_forms(&[plain.to_owned()])[2]
        );
        assert_ne!(nodes(plain), nodes("redis+sentinel://a:1,b:2/locks/3"));
        assert_eq!(
            nodes("rediss+cluster://:one@a:1,b:2"),
            nodes("rediss+cluster://:two@a:1,b:2")
        );
    }
}
