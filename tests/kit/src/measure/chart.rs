//! Draws figures as bars, in SVG.

use std::io;

use super::{Column, Row, Sheet};

// Sizes in pixels.
const WIDTH: u32 = 720;
const MARGIN: u32 = 20;
const LINE: u32 = 18;
const GAP: u32 = 8;
const BARS_BEGIN: u32 = 270;
const LONGEST_BAR: f64 = 370.0;
/// A bar that would be shorter is still visible.
const SHORTEST_BAR: f64 = 1.0;
const LEGEND_ENTRY: u32 = 190;

/// The bars of a contender.
#[derive(Debug, Clone, Copy)]
pub struct Bar {
    /// The contender.
    pub column: Column,
    /// A colour of CSS that stands out on white.
    pub colour: &'static str,
}

/// A part of a chart. All its bars have one scale.
#[derive(Debug, Clone, Copy)]
pub struct Panel {
    /// What the figures mean.
    pub heading: &'static str,
    /// The groups of bars.
    pub rows: &'static [Row],
}

/// Draws the panels below each other. The chart has its own background, so that it is readable on
/// light and dark pages.
///
/// # Errors
///
/// If a figure was not measured.
pub fn chart(sheet: &Sheet, bars: &[Bar], panels: &[Panel]) -> io::Result<String> {
    let mut drawing = Drawing {
        elements: Vec::new(),
        y: MARGIN,
    };
    drawing.legend(bars);
    for panel in panels {
        drawing.panel(sheet, bars, panel)?;
    }
    let height = drawing.y + MARGIN - GAP;
    Ok(format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%" height="100%" rx="6" fill="white"/>
{}
</svg>
"##,
        drawing.elements.join("\n")
    ))
}

struct Drawing {
    elements: Vec<String>,
    /// The top of the next line.
    y: u32,
}

impl Drawing {
    fn legend(&mut self, bars: &[Bar]) {
        for (place, bar) in (0..).zip(bars) {
            let x = MARGIN + place * LEGEND_ENTRY;
            self.rectangle(x, 14.0, bar.colour);
            self.text(f64::from(x + 20), bar.column.heading);
        }
        self.y += LINE + GAP;
    }

    fn panel(&mut self, sheet: &Sheet, bars: &[Bar], panel: &Panel) -> io::Result<()> {
        let groups = figures(sheet, bars, panel)?;
        let largest = groups.concat().into_iter().fold(0.0, f64::max);
        self.y += GAP;
        let heading = format!(r#"<tspan font-weight="bold">{}</tspan>"#, panel.heading);
        self.text(MARGIN.into(), &heading);
        self.y += LINE + GAP / 2;
        for (row, figures) in panel.rows.iter().zip(groups) {
            self.text(MARGIN.into(), row.label);
            for (bar, figure) in bars.iter().zip(figures) {
                let width = SHORTEST_BAR.max(LONGEST_BAR * figure / largest);
                self.rectangle(BARS_BEGIN, width, bar.colour);
                let end = f64::from(BARS_BEGIN) + width;
                self.text(end + 6.0, &row.measure.unit.show(figure));
                self.y += LINE;
            }
            self.y += GAP;
        }
        Ok(())
    }

    fn text(&mut self, x: f64, text: &str) {
        let y = self.y + 12;
        let element = format!(r#"<text x="{x:.0}" y="{y}">{text}</text>"#);
        self.elements.push(element);
    }

    fn rectangle(&mut self, x: u32, width: f64, colour: &str) {
        let y = self.y;
        self.elements.push(format!(
            r#"<rect x="{x}" y="{y}" width="{width:.0}" height="15" fill="{colour}"/>"#
        ));
    }
}

/// Returns the medians of each row, in the order of the bars.
fn figures(sheet: &Sheet, bars: &[Bar], panel: &Panel) -> io::Result<Vec<Vec<f64>>> {
    let mut groups = Vec::new();
    for row in panel.rows {
        let figures = bars.iter().map(|bar| row.median(sheet, &bar.column));
        let missing = || io::Error::other(format!("the chart needs all of `{}`", row.scene));
        groups.push(figures.collect::<Option<_>>().ok_or_else(missing)?);
    }
    Ok(groups)
}

#[test]
fn chart_bars_share_one_scale_and_a_missing_measurement_is_an_error() {
    const RATE: super::Measure = super::Measure::new("rate", super::Unit::Number);
    const ROWS: &[Row] = &[Row::new("", "hot", RATE), Row::new("", "cold", RATE)];
    let columns = ["ours", "theirs"].map(|contender| Column {
        contender,
        heading: contender,
    });
    let colour = "blue";
    let bars = columns.map(|column| Bar { column, colour });
    let panels = [Panel {
        heading: "a second",
        rows: ROWS,
    }];
    let mut sheet = Sheet::default();
    for (scene, ours, theirs) in [("hot", 1_000.0, 500.0), ("cold", 100.0, 0.1)] {
        assert!(chart(&sheet, &bars, &panels).is_err());
        sheet.add(scene, "ours", vec![(RATE, ours)]);
        sheet.add(scene, "theirs", vec![(RATE, theirs)]);
    }
    let chart = chart(&sheet, &bars, &panels).unwrap();
    let start = format!(r#"<rect x="{BARS_BEGIN}""#);
    let bars = chart.lines().filter(|line| line.starts_with(&start));
    let widths: Vec<_> = bars.filter_map(|bar| bar.split('"').nth(5)).collect();
    assert_eq!(widths, ["370", "185", "37", "1"]);
}
