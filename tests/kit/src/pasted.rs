//! Text with a password, as users paste it where a URL belongs.

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

/// The beginning and the end of every password here. No output may have either.
pub const PASSWORD_ENDS: [&str; 2] = ["QXVZ", "ZJQX"];

/// `_` stands for white space, and `PW` for the password.
const FORMS: [&str; 23] = [
    "redli_--tls_-h_127.0.0.1_-a_PW",
    "redis-cli_-u_SCHEME://127.0.0.1:1_--pass_PW",
    "mysql_-pPW_-h_127.0.0.1:1",
    "AUTH=PW_valkey-cli",
    "--tls_-a_PW_-h_127.0.0.1",
    "--pass=PW",
    "127.0.0.1_1_PW",
    "127.0.0.1,_1,_PW",
    "PW_127.0.0.1:1",
    "127.0.0.1:1,password=PW,ssl=True",
    "127.0.0.1,ssl=true,auth=PW",
    "Server=127.0.0.1;Uid=me;Pwd=PW",
    "host=127.0.0.1_password=PW",
    r#"{"host":"127.0.0.1","password":"PW"}"#,
    "SCHEME://127.0.0.1:1/0_password_PW",
    "SCHEME://me:PW@127.0.0.1:x/0_-a_PW",
    "SCHEME://127.0.0.1:1_-a_PW",
    "SCHEME://me:PW@127.0.0.1:99999/0",
    "SCHEME:/me:PW@127.0.0.1:1",
    "SCHEME//me:PW@127.0.0.1:1",
    "SCHEME://127.0.0.1:1/0;auth=PW",
    "SCHEME://127.0.0.1:1/shop_-pPW",
    "unix:///nowhere.sock;password=PW",
];

/// Returns command lines, flags, connection strings and broken URLs of this `scheme`, each with a
/// random password.
pub fn pasted_passwords(scheme: &str, rng: &mut StdRng) -> Vec<String> {
    let marks = Vec::from_iter("@@@=:/?#%,;&+-'\"$ a1".chars());
    let fill = |form: &str| {
        let length = rng.random_range(0..4);
        let middle = String::from_iter(marks.sample(rng, length));
        let space = [" ", " ", "  ", "\t", "\n"].choose(rng).unwrap_or(&" ");
        let form = form.replace('_', space).replace("SCHEME", scheme);
        form.replace("PW", &PASSWORD_ENDS.join(&middle))
    };
    FORMS.map(fill).into()
}

/// The only address in the URLs of [`urls_with_secret`]. Nothing listens there.
const ADDRESS: &str = "127.0.0.1:1";

/// A URL with a secret at a random place.
#[derive(Debug)]
pub struct UrlWithSecret {
    /// The URL, which may have become invalid.
    pub text: String,
    /// Whether the URL can only lead to its original address.
    pub may_connect: bool,
}

impl UrlWithSecret {
    /// Whether `output` has a part of the secret, other than as the host or path of a valid URL.
    #[must_use]
    pub fn is_leaked_by(&self, output: &str, is_valid: bool) -> bool {
        let is_place = |end: &str| {
            let (before, after) = self.text.split_once(end).unwrap_or_default();
            let start = before.rfind("://").or(before.find("sqlite:"));
            let is_login = after
                .split(['/', '?', '#'])
                .next()
                .is_some_and(|rest| rest.contains('@'));
            start.is_some_and(|start| !before[start..].contains(['?', '#'])) && !is_login
        };
        let output = output.to_uppercase();
        PASSWORD_ENDS
            .iter()
            .any(|end| output.contains(end) && !(is_valid && is_place(end)))
    }
}

/// Puts a secret into each of the `forms`, at one of the places that `|` marks or at either end.
/// `HOST` stands for the address.
pub fn urls_with_secret(forms: &[&str], rng: &mut StdRng) -> Vec<UrlWithSecret> {
    let marks = Vec::from_iter("@=:/?#%,;&+-'\" \t".chars());
    let starts = [
        "",
        "",
        "",
        ",",
        " ",
        " -p",
        ";password=",
        "%3A",
        ":",
        "&",
        "?",
        "/",
        "#",
        "\n",
    ];
    let fill = |form: &&str| {
        let length = rng.random_range(0..3);
        let middle = String::from_iter(marks.sample(rng, length));
        let [first, last] = PASSWORD_ENDS;
        let start = starts.choose(rng).unwrap_or(&"");
        let end = ["", "", "=1", ":", "@"].choose(rng).unwrap_or(&"");
        let secret = format!("{start}{first}{middle}{last}{end}");
        let mut parts = Vec::from_iter(form.split('|'));
        let place = rng.random_range(0..=parts.len());
        parts.insert(place, &secret);
        let text = parts.concat().replace("HOST", ADDRESS);
        let keeps_address = |url: &str| {
            let authority = url.split(['/', '?', '#']).next().unwrap_or(url);
            let hosts = authority.rsplit('@').next().unwrap_or(authority);
            let mut hosts = hosts.trim_end_matches("redis:").split_terminator(',');
            !authority.is_empty()
                && hosts.all(|host| host == ADDRESS)
                && authority.contains(ADDRESS)
        };
        let may_connect = !form.contains("HOST") || text.split("://").skip(1).all(keeps_address);
        UrlWithSecret { text, may_connect }
    };
    forms.iter().map(fill).collect()
}
