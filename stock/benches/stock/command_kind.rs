//! The commands that the bench measures, by name.

pub(crate) const ALL: [Kind; 3] = [Kind::Import, Kind::Copy, Kind::Check];

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Import,
    Copy,
    Check,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Import => "import",
            Self::Copy => "copy",
            Self::Check => "check",
        }
    }
}
