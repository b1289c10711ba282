//! How an instance proves who it is.
//!
//! An instance generates a key pair each time it starts. The public key serves as its name, both in
//! the writer's lease and in the database. Instances therefore authenticate each other through the
//! database: only a program with write access can register a key, and read access reveals no
//! secret.
//!
//! The database stores each key next to the address of its instance, so a forged lease can lead
//! only to a registered address. Before a sender uses a connection, the writer signs the sender's
//! challenge. With TLS, the sender accepts only the certificate whose fingerprint is in the
//! writer's row. The names in the certificate do not matter.

use std::sync::Arc;

use ring::rand::SystemRandom;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};

/// The owner text of the writer's lease is this prefix followed by the instance's name.
pub(super) const LEASE_OWNER_PREFIX: &str = "stock-writer/";

/// The key pair of this instance.
pub(super) struct Identity {
    keys: Ed25519KeyPair,
    /// The owner under which this instance takes the writer's lease.
    pub(super) owner: Arc<str>,
}

/// A statement that an instance signs. A signature is valid only for its own kind of statement.
#[derive(Debug, Clone, Copy)]
pub(super) enum Assertion<'a> {
    /// The sender asks who responds at an address. Any program there may see this signature.
    Hello { writer: &'a str, challenge: &'a str },
    /// The writer proves its identity by signing the sender's challenge.
    Proof { challenge: &'a str },
    /// The sender forwards to this writer, which alone sees this signature.
    Forward { writer: &'a str },
}

impl Identity {
    /// Generates a key pair. Returns `None` if the system's random number generator fails.
    pub(super) fn new() -> Option<Self> {
        let document = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).ok()?;
        let keys = Ed25519KeyPair::from_pkcs8(document.as_ref()).ok()?;
        let owner = format!("{LEASE_OWNER_PREFIX}{}", hex::encode(keys.public_key())).into();
        Some(Self { keys, owner })
    }

    /// The public key, in hexadecimal digits.
    pub(super) fn public_key_hex(&self) -> &str {
        &self.owner[LEASE_OWNER_PREFIX.len()..]
    }

    /// Returns `NAME.SIGNATURE`.
    pub(super) fn sign(&self, assertion: Assertion<'_>) -> String {
        let signature = self.keys.sign(assertion.text_to_sign().as_bytes());
        format!("{}.{}", self.public_key_hex(), hex::encode(signature))
    }
}

impl Assertion<'_> {
    /// Verifies the output of [`Identity::sign`] against this assertion, and returns the name of
    /// the instance that signed it.
    pub(super) fn verified_signer(self, signed: &str) -> Option<&str> {
        let (name, signature) = signed.split_once('.')?;
        let key = UnparsedPublicKey::new(&ED25519, hex::decode(name).ok()?);
        let signature = hex::decode(signature).ok()?;
        key.verify(self.text_to_sign().as_bytes(), &signature)
            .ok()?;
        Some(name)
    }

    fn text_to_sign(self) -> String {
        match self {
            Self::Hello { writer, challenge } => format!("hello {writer} {challenge}"),
            Self::Proof { challenge } => format!("here {challenge}"),
            Self::Forward { writer } => format!("forward {writer}"),
        }
    }
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Identity")
            .field(&self.public_key_hex())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_signature_is_valid_only_for_its_own_message_and_signer() {
        let sender = Identity::new().unwrap();
        let other = Identity::new().unwrap();
        let forward = Assertion::Forward { writer: "a" };
        let signed = sender.sign(forward);
        assert_eq!(
            forward.verified_signer(&signed),
            Some(sender.public_key_hex())
        );
        assert_eq!(
            Assertion::Forward { writer: "b" }.verified_signer(&signed),
            None
        );
        assert_eq!(
            Assertion::Proof { challenge: "a" }.verified_signer(&signed),
            None
        );
        assert_eq!(
            forward
                .verified_signer(&signed.replace(sender.public_key_hex(), other.public_key_hex())),
            None
        );
    }
}
