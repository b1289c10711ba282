//! The chart of the README: paid orders a second with row locks, with shared transactions, and with the lock.

use anyhow::ensure;

use super::contender::Contender;
use super::scene::Scene;
use super::sheet::Sheet;

/// The groups of bars, each with its title.
const SCENES: [(Scene, &str); 3] = [
    (Scene::SHOP_HOT, "A flash sale: one article"),
    (Scene::SHOP_WEB, "An ordinary day: mixed baskets"),
    (Scene::SHOP_COLD, "No article in demand"),
];

/// The bars of a group, each with its label and colour.
const BARS: [(Contender, &str, &str); 3] = [
    (Contender::RowLock, "row locks", "#8c959f"),
    (
        Contender::WithoutLockNodes,
        "shared transactions",
        "#54aeff",
    ),
    (Contender::Redlock, "shared, with the lock", "#0550ae"),
];

/// Sizes in pixels.
const LINE: u32 = 24;
const BARS_BEGIN: f64 = 180.0;
const LONGEST_BAR: f64 = 440.0;

/// Draws the rates of so many instances as SVG. All bars have the same scale.
pub(super) fn draw(sheet: &Sheet, instances: usize) -> anyhow::Result<String> {
    let rate = |scene, contender| sheet.rate(Scene { instances, ..scene }, contender);
    let rates = SCENES.map(|(scene, _)| BARS.map(|(contender, ..)| rate(scene, contender)));
    ensure!(
        rates.as_flattened().iter().all(|rate| *rate > 0.0),
        "--chart needs the scenes shop-hot, shop-web and shop-cold, with row-lock, without-lock-nodes and redlock"
    );
    let fastest = rates.into_iter().flatten().fold(0.0, f64::max);

    let mut y = LINE;
    let mut lines = vec![format!(
        r#"<text x="16" y="{y}">Paid orders a second, with {instances} instances</text>"#
    )];
    for ((_, title), rates) in SCENES.into_iter().zip(rates) {
        y += LINE * 3 / 2;
        lines.push(format!(
            r#"<text x="16" y="{y}" font-weight="bold">{title}</text>"#
        ));
        for ((_, label, colour), rate) in BARS.into_iter().zip(rates) {
            y += LINE;
            let width = LONGEST_BAR * rate / fastest;
            let top = y - 14;
            let end = BARS_BEGIN + width + 6.0;
            lines.extend([
                format!(r#"<text x="16" y="{y}">{label}</text>"#),
                format!(r#"<rect x="{BARS_BEGIN}" y="{top}" width="{width:.0}" height="18" fill="{colour}"/>"#),
                format!(r#"<text x="{end:.0}" y="{y}">{rate:.0}</text>"#),
            ]);
        }
    }
    Ok(format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="680" viewBox="0 0 680 {}" font-family="sans-serif" font-size="14">
<rect width="100%" height="100%" fill="white"/>
{}
</svg>
"#,
        y + LINE,
        lines.join("\n")
    ))
}

#[test]
fn bars_have_one_scale_and_a_missing_rate_is_an_error() {
    use super::sheet::tests::{measured, sheet};

    let mut sheet = sheet([1.0; 3]);
    for ((scene, _), slowest) in SCENES.into_iter().zip([200.0, 100.0, 50.0]) {
        assert!(draw(&sheet, 1).is_err());
        for ((contender, ..), factor) in BARS.into_iter().zip([1.0, 2.0, 4.0]) {
            sheet.add(scene, contender, measured(slowest * factor, 1.0));
        }
    }
    let chart = draw(&sheet, 1).unwrap();
    let bars = chart.lines().filter(|line| line.starts_with("<rect x="));
    let widths: Vec<_> = bars.filter_map(|bar| bar.split('"').nth(5)).collect();
    assert_eq!(widths.join(" "), "110 220 440 55 110 220 28 55 110");
}
