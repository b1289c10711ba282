// The control room shows the events of /v1/room/stream. It reads the stream with fetch, because an EventSource cannot
// send a token.

import { TOKEN, authorization, parse } from "./js/api.js";
import { actionButton, offer } from "./js/buttons.js";
import { drawDemo } from "./js/demo.js";
import { el, set, show, svg } from "./js/dom.js";
import { nameOf, recordAddress } from "./js/parts.js";

const SECONDS = 30; // the shortest time that the charts show
const STALE = 3_500; // after this many milliseconds without an event, the figures count as old
const DEMO_RECORDS = 3; // the demo shows only its latest articles
const THEME = "stock-theme";
const LEVELS = { local: "--green", redis: "--blue", database: "--gold" };
const WORDS = { up: "votes", hung: "no response", down: "no connection", not_voting: "does not vote" };
const ACTIONS = {
  freeze: "The node stops responding, as if its network had failed",
  unfreeze: "The node responds again",
  kill: "The node stops, as if its machine had failed",
  restart: "The node starts again without its data",
};

const $ = (id) => document.getElementById(id);
const states = new Map();
let heard = 0;
let isOver = false; // the demo has ended, and this page keeps its result
let follower = 0; // only the latest call of follow() continues
let connection = new AbortController();

// ---- small tools ------------------------------------------------------------------------------------------------

function number(value) {
  if (value === 0) return "0";
  if (Math.abs(value) < 10) return value.toLocaleString("en", { maximumFractionDigits: 2 });
  return Math.round(value).toLocaleString("en");
}

function millis(value) {
  if (value > 0 && value < 0.01) return "under 0.01 ms";
  return value < 1_000 ? `${number(value)} ms` : `${number(value / 1_000)} s`;
}

function duration(seconds) {
  const whole = Math.floor(seconds);
  if (whole < 90) return `${whole} s`;
  if (whole < 5_400) return `${Math.floor(whole / 60)} min`;
  return `${Math.floor(whole / 3_600)} h ${Math.floor((whole % 3_600) / 60)} min`;
}

// ---- the parts of the page --------------------------------------------------------------------------------------

function draw(room) {
  $("room").hidden = false;
  $("room").classList.remove("stale");
  $("login").hidden = true;
  // A link carries no token.
  $("metrics").hidden = sessionStorage.getItem(TOKEN) !== null;
  facts(room);
  nodes(room);
  demo(room);
  tiles(room);
  charts(room.history);
  cache(room.cache);
  records(room.demo ? room.records.slice(0, DEMO_RECORDS) : room.records);
  leases(room);
}

function facts(room) {
  const fact = ([name, value]) => el("div", {}, el("dt", {}, name), el("dd", {}, value));
  const all = [["repository", room.repository], ["database", room.database],
    ["process", String(room.process_id)], ["running for", duration(room.uptime_seconds)]];
  show($("facts"), ...all.map(fact));
}

/** The number of lock nodes that vote, of all lock nodes, and of those that are needed. */
function votes({ nodes, quorum }) {
  return [nodes.filter((node) => node.state === "up").length, nodes.length, quorum];
}

function nodes(room) {
  const [voting, all, needed] = votes(room);
  $("locks").hidden = room.repository === "row-lock";
  show($("nodes-kind"), room.nodes_are_in_process ? "In-process lock nodes" : "Lock nodes");
  show($("quorum"), `${voting} of ${all} vote${voting < needed ? `, ${needed} are needed: changes continue under row locks` : ""}`);
  $("quorum").className = voting < needed ? "bad" : "";
  room.nodes.forEach((node, index) => card(node, index, room.nodes_can_be_hurt));
  while ($("nodes").children.length > all) $("nodes").lastChild.remove();
  const changed = room.nodes.filter((node) => states.has(node.number) && states.get(node.number) !== node.state);
  room.nodes.forEach((node) => states.set(node.number, node.state));
  if (changed.length > 0) $("news").textContent = changed.map((node) => `${node.name}: ${WORDS[node.state]}`).join(", ");
}

/** Shows a lock node. Its element is made once and then only changed, so that its buttons keep the focus. */
function card(node, index, hurtable) {
  let item = $("nodes").children[index];
  if (!item) {
    item = el("li", {}, el("h3"), el("span", { class: "state" }), el("span", { class: "more" }));
    if (hurtable) item.append(el("div", { class: "hurt" }, actionButton(`nodes/${node.number}`), actionButton(`nodes/${node.number}`)));
    $("nodes").append(item);
  }
  item.className = `node ${node.state}`;
  item.dataset.node = node.number;
  item.dataset.state = node.state;
  const [name, state, more, buttons] = item.children;
  name.title = node.name;
  name.textContent = node.name.replace(/^rediss?:\/\//, "");
  state.textContent = WORDS[node.state] ?? node.state;
  const reason = node.detail ?? `responds in ${millis(node.round_ms).replaceAll(" ", "\u00a0")}`;
  more.textContent = more.title = node.round_ms === null ? `for ${duration(node.seconds)}: ${reason}` : reason;
  if (!buttons) return;
  const isDown = node.state === "down";
  const offered = (action) => ({ action, name: node.name, title: ACTIONS[action] });
  offer(buttons.firstChild, offered(node.state === "hung" ? "unfreeze" : "freeze"));
  offer(buttons.lastChild, offered(isDown ? "restart" : "kill"));
  buttons.firstChild.hidden = isDown;
}

function demo(room) {
  const [voting, , needed] = votes(room);
  isOver = room.demo?.is_over ?? false;
  drawDemo(room.demo, room.records, voting < needed && room.repository === "redlock");
  // The instance behind this page sells nothing in the demo, so it has no locks.
  $("held-locks").hidden = Boolean(room.demo);
}

function tiles({ operations, batches, leases_held, demo: sale }) {
  const all = [
    ["requests applied/s", number(operations.per_second), "large"],
    ["p99", millis(operations.p99_ms), "large"],
    ["median", millis(operations.p50_ms)],
    ["rejected/s", number(operations.refused_per_second)],
    ["failed/s", number(operations.failed_per_second), operations.failed_per_second > 0 ? "alert" : ""],
    ["reads/s", number(operations.reads_per_second)],
    sale ? ["transactions/s", number(batches?.transactions_per_second ?? operations.per_second)] : ["leases held", number(leases_held)],
    ["requests per transaction", number(batches?.requests_per_transaction ?? 1)],
  ];
  const tile = ([name, value, kind = ""]) => el("div", { class: kind }, el("dt", {}, name), el("dd", {}, value));
  show($("tiles"), ...all.map(tile));
}

function charts(history) {
  const line = (column, hue, name) => ({ values: history.map((second) => second[column]), hue, name });
  chart($("throughput"), [line(0, "--blue", "applied"), line(1, "--gold", "rejected"), line(2, "--red", "failed")]);
  chart($("latency"), [line(3, "--green", "median"), line(4, "--violet", "p99")]);
}

function chart(place, lines) {
  const [width, height, left, bottom] = [Math.max(240, place.clientWidth), 170, 44, 22];
  const top = nice(Math.max(1, ...lines.flatMap((line) => line.values)));
  const last = lines[0].values.length - 1;
  const seconds = Math.max(SECONDS, last + 1);
  const x = (index) => width - (last - index) * ((width - left) / (seconds - 1));
  const y = (value) => height - bottom - (value / top) * (height - bottom - 14);
  const path = (values) => values.map((value, index) => `${index ? "L" : "M"}${x(index).toFixed(1)} ${y(value).toFixed(1)}`).join("");
  const drawing = svg("svg", { viewBox: `0 0 ${width} ${height}`, role: "img" });
  for (const part of [0, 0.5, 1]) {
    drawing.append(svg("line", { class: "grid", x1: left, x2: width, y1: y(top * part), y2: y(top * part) }));
    drawing.append(svg("text", { x: left - 6, y: y(top * part) + 4, "text-anchor": "end" }, number(top * part)));
  }
  drawing.append(svg("text", { x: left, y: height - 4 }, `${duration(seconds)} ago`));
  drawing.append(svg("text", { x: width, y: height - 4, "text-anchor": "end" }, "now"));
  place.dataset.seconds = last;
  const spoken = [];
  for (const { values, hue, name } of lines) {
    spoken.push(`${name} ${number(values.at(-1))}`);
    // A line of zeros would hide the axis. The legend still has it.
    if (values.every((value) => value === 0)) continue;
    const drawn = path(values);
    drawing.append(svg("path", { class: "area", d: `${drawn}L${x(last)} ${y(0)}L${x(0)} ${y(0)}Z`, hue }));
    drawing.append(svg("path", { class: "line", d: drawn, hue }));
  }
  drawing.setAttribute("aria-label", `now: ${spoken.join(", ")}`);
  const legend = lines.map(({ hue }, index) => el("li", { hue }, el("i"), spoken[index]));
  place.replaceChildren(drawing, el("ul", { class: "legend" }, ...legend));
}

/** The next of 1, 2, 5, 10, 20, … */
function nice(most) {
  const power = 10 ** Math.floor(Math.log10(most));
  return [1, 2, 5, 10].map((step) => step * power).find((step) => step >= most) ?? most;
}

function cache(levels) {
  $("reads").hidden = !levels?.some(({ reads }) => reads > 0);
  const rows = (levels ?? []).flatMap(({ level, per_second, rate }) => [
    el("span", {}, level),
    el("div", { class: "bar", hue: LEVELS[level] ?? "--blue" }, el("i", { "width%": (rate * 100).toFixed(1) })),
    el("span", { class: "value" }, `${(rate * 100).toFixed(1)} %, ${number(per_second)}/s`),
  ]);
  show($("cache"), el("div", { class: "bars" }, ...rows));
}

function records(seen) {
  if (seen.length === 0) return show($("records"), empty(8, "No record has been requested since this instance started."));
  const row = (record) => {
    const whole = Math.max(1, record.stock);
    const part = (value, hue) => el("i", { hue, "width%": ((value / whole) * 100).toFixed(2) });
    const stack = el("div", { class: "stack", title: "sold, unpaid, left" },
      part(record.reserved_stock, "--violet"), part(record.locked_stock, "--gold"), part(record.available_stock, "--green"));
    const figures = [record.reserved_stock, record.locked_stock, record.available_stock, record.stock, record.version];
    const names = ["sold", "unpaid", "left", "on hand", "version"];
    return el("tr", {}, el("td", { class: "text whole" }, el("a", { href: recordAddress(record) }, nameOf(record))),
      el("td", { "data-name": "warehouse" }, String(record.warehouse_id)), el("td", { class: "whole" }, stack),
      ...figures.map((figure, index) => el("td", { class: "number", "data-name": names[index] }, number(figure))));
  };
  // A fixed order, so that rows do not swap places every second.
  const byName = (a, b) => nameOf(a).localeCompare(nameOf(b), "en", { numeric: true });
  const sorted = seen.toSorted((a, b) => byName(a, b) || a.variant_id - b.variant_id || a.warehouse_id - b.warehouse_id);
  show($("records"), ...sorted.map(row));
}

function leases({ leases: seen, leases_held, writers = [] }) {
  show($("held"), `${number(leases_held)} held by this instance${leases_held > seen.length ? `, ${seen.length} shown` : ""}`);
  if (seen.length + writers.length === 0) return show($("leases"), empty(4, "This instance holds no leases right now."));
  const row = ({ resource, fence, remaining_ms }) => el("tr", {}, el("td", { class: "whole name" }, resource),
    el("td", { "data-name": "writer" }, "this instance"),
    el("td", { class: "number", "data-name": "fencing token" }, String(fence)),
    el("td", { class: "number", "data-name": "expires in" }, millis(remaining_ms)));
  const forwarded = ({ resource, address }) => el("tr", {}, el("td", { class: "whole name" }, resource),
    el("td", { colspan: "3", "data-name": "writer" }, address));
  show($("leases"), ...seen.map(row), ...writers.map(forwarded));
}

function empty(columns, text) {
  return el("tr", {}, el("td", { colspan: columns, class: "none" }, text));
}

// ---- the stream -------------------------------------------------------------------------------------------------

function say(text, kind) {
  $("link").textContent = text;
  $("link").className = `pill ${kind}`;
}

/** Whether the page can show this event. Another version of the service may send other fields. */
function isRoom(room) {
  const lists = [room?.nodes, room?.leases, room?.records, room?.history];
  const figures = ["per_second", "refused_per_second", "failed_per_second", "reads_per_second", "p50_ms", "p99_ms"];
  return lists.every(Array.isArray) && figures.every((name) => Number.isFinite(room.operations?.[name]));
}

/** Handles an event. An invalid one is skipped, because the next one comes in a second. */
function take(data) {
  let room = null;
  try {
    room = parse(data);
  } catch {
    // Reported below.
  }
  if (isRoom(room)) return hear(room);
  say("unreadable update", "gone");
}

function hear(room) {
  heard = performance.now();
  say("live", "live");
  draw(room);
}

/** Reads server-sent events. An empty line ends each event, and only its data is used. */
async function listen(stream) {
  const reader = stream.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const events = (text + value).replaceAll("\r\n", "\n").split("\n\n");
    text = events.pop();
    for (const event of events) {
      const data = event.split("\n").filter((line) => line.startsWith("data:")).map((line) => line.slice(5)).join("\n");
      if (data) take(data);
    }
  }
}

async function follow() {
  const mine = ++follower;
  for (let pause = 500; mine === follower; pause = Math.min(pause * 2, 5_000)) {
    connection = new AbortController();
    let why = "disconnected, retrying";
    try {
      const signal = connection.signal;
      const answer = await fetch("/v1/room/stream", { headers: authorization(), cache: "no-store", signal });
      if (answer.status === 401) return ask(sessionStorage.getItem(TOKEN) === null ? "" : "Wrong token");
      if (answer.status === 403) return ask("This page needs a token with the monitor or admin scope");
      why = answer.status === 503 ? "busy, retrying" : "disconnected, retrying";
      if (answer.ok) {
        pause = 250;
        await listen(answer.body);
      }
    } catch {
      // The instance does not answer. The next try follows below.
    }
    if (mine !== follower) return;
    if (isOver) {
      say("ended", "");
    } else {
      say(why, "gone");
      $("room").classList.add("stale");
    }
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}

function ask(refusal) {
  heard = 0;
  sessionStorage.removeItem(TOKEN);
  say("token needed", "");
  $("login").hidden = false;
  $("metrics").hidden = true;
  $("refused").textContent = refusal;
  $("token").focus();
}

$("login").addEventListener("submit", (event) => {
  event.preventDefault();
  const token = $("token").value;
  $("token").value = "";
  // A header cannot contain other characters.
  if (!/^[!-~]+$/.test(token)) return ask("Wrong token");
  sessionStorage.setItem(TOKEN, token);
  connection.abort();
  follow();
});

setInterval(() => {
  if (heard > 0 && !isOver && performance.now() - heard > STALE) {
    say("no updates", "gone");
    $("room").classList.add("stale");
    // The connection may be dead, so a new one replaces it.
    heard = performance.now();
    connection.abort();
  }
}, 500);

// ---- colours ----------------------------------------------------------------------------------------------------

const THEMES = { system: "◐", light: "☀", dark: "☾" };

function colour(theme) {
  document.documentElement.dataset.theme = theme;
  $("theme").textContent = THEMES[theme];
  set($("theme"), { "aria-label": `Colours: ${theme}`, title: `Colours: ${theme}` });
}

$("theme").addEventListener("click", () => {
  const names = Object.keys(THEMES);
  const next = names[(names.indexOf(document.documentElement.dataset.theme) + 1) % names.length];
  localStorage.setItem(THEME, next);
  colour(next);
});

colour(THEMES[localStorage.getItem(THEME)] ? localStorage.getItem(THEME) : "system");
follow();
