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
