//! Shortens the help of commands that use few settings.

use clap::Arg;

/// Hides the settings whose flags begin with none of the prefixes. The command still accepts hidden settings.
pub(super) fn only_settings(prefixes: &'static [&'static str]) -> impl Fn(Arg) -> Arg {
    move |arg| {
        // The command's own flags have no heading.
        let is_setting = arg.get_help_heading().is_some();
        let is_used = arg.get_long().is_some_and(|flag| prefixes.iter().any(|prefix| flag.starts_with(prefix)));
        arg.hide(is_setting && !is_used)
    }
}
