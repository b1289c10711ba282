//! The cause and the remedy for a connection that fails because of a setting.

use std::io::ErrorKind::NotFound;

use sqlx::Error as Driver;

const UNKNOWN_AUTHORITY: &str = "the server's certificate comes from an unknown authority; name that authority's file in `ssl-ca`";

/// The driver and rustls tell these problems apart only by their text.
const PROBLEMS_BY_TEXT: [(&str, &str); 6] = [
    (
        "certificate not valid for name",
        "the server's certificate is not issued for the host in the URL; use a name that it lists. \
         The one that MySQL generates lists none, so replace it, or use ssl-mode=VERIFY_CA",
    ),
    (
        "UnsupportedCertVersion",
        "the certificate has X.509 version 1; issue one of version 3, with a subjectAltName",
    ),
    ("UnknownIssuer", UNKNOWN_AUTHORITY),
    ("BadSignature", UNKNOWN_AUTHORITY),
    (
        "server does not support TLS",
        "the URL's `ssl-mode` or `ssl-ca` requires TLS; turn TLS on in the server",
    ),
    (
        "unknown authentication plugin",
        "the user's login method is not supported; give the user mysql_native_password on MariaDB, \
         or caching_sha2_password on MySQL",
    ),
];

pub(super) fn connection_problem(error: &Driver, number: Option<u16>) -> Option<&'static str> {
    Some(match (number, error) {
        // No access to the database, wrong credentials, a host that may not connect, an expired
        // password, or a locked account.
        (Some(1044 | 1045 | 1698 | 1130 | 1820 | 1862 | 3118 | 4151), _) => {
            "the database rejected the login"
        }
        (Some(3159), _) => {
            "the server requires TLS; remove ssl-mode=DISABLED from the URL, and check that the \
             server has a certificate"
        }
        (Some(3955), _) => {
            "the account is blocked after too many failed logins; correct the password, and run \
             ALTER USER … ACCOUNT UNLOCK"
        }
        (_, Driver::Io(error)) if error.kind() == NotFound => {
            "a file in the URL does not exist; check `socket`, `ssl-ca`, `ssl-cert` and `ssl-key`"
        }
        _ => {
            let text = error.to_string();
            PROBLEMS_BY_TEXT
                .iter()
                .find(|(sign, _)| text.contains(sign))?
                .1
        }
    })
}
