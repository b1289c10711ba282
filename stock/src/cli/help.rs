//! Shortens the help of commands that use few settings.

use clap::Arg;

/// Shows only the settings whose flags start with one of `prefixes`. The command still accepts the
/// others.
pub(super) fn show_only_settings(prefixes: &'static [&'static str]) -> impl Fn(Arg) -> Arg {
    move |arg| {
        // Recognize a setting by its help heading, because the command's own flags have none.
        let is_setting = arg.get_help_heading().is_some();
        let is_used = arg
            .get_long()
            .is_some_and(|flag| prefixes.iter().any(|prefix| flag.starts_with(prefix)));
        arg.hide(is_setting && !is_used)
    }
}
