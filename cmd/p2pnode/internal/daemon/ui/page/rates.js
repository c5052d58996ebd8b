// The chart of transfer rates, from the daemon's byte counters.
import { get } from "./api.js";
import { at, setText } from "./dom.js";
import { count, rate, size } from "./format.js";
import { poll } from "./poll.js";

const minute = 60_000;
const spans = [1, 2, 5, 10, 30].map((n) => n * minute); // the chart widens as samples accumulate
const smoothing = 4; // samples; blocks of 1 MiB arrive in bursts
const floor = 10_000; // bytes per second at the top of an idle chart

let samples = JSON.parse(sessionStorage.getItem("rates") ?? "[]");
addEventListener("pagehide", () => sessionStorage.setItem("rates", JSON.stringify(samples)));

// ratesOf averages over the last few samples, but never across the long pauses of a background tab.
const ratesOf = (direction) => samples.slice(1).map((s, i) => {
  const from = samples.slice(Math.max(0, i + 1 - smoothing), i + 1).find((x) => s.time - x.time < 2000 * smoothing) ?? samples[i];
  return { time: s.time, rate: Math.max(0, (1000 * (s[direction] - from[direction])) / Math.max(1, s.time - from.time)) };
});

function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * [1, 2, 3, 4, 6, 8, 10].find((n) => n * power >= value);
}

function draw(now) {
  const span = spans.find((s) => s >= now.time - samples[0].time);
  const lines = { down: ratesOf("down"), up: ratesOf("up") };
  const peak = (line) => Math.max(0, ...line.map((p) => p.rate));
  const top = roundUp(Math.max(floor, peak(lines.down), peak(lines.up)));
  const x = (time) => (100 - (100 * (now.time - time)) / span).toFixed(2);
  for (const [direction, line] of Object.entries(lines)) {
    const points = line.map((p) => `${x(p.time)},${(100 - (100 * p.rate) / top).toFixed(1)}`).join(" ");
    const [area, stroke] = at("chart").querySelector(`.${direction}`).children;
    stroke.setAttribute("points", points);
    area.setAttribute("points", line.length ? `${x(line[0].time)},100 ${points} 100,100` : "");
    setText(at(`rate-${direction}`), rate(line.at(-1)?.rate ?? 0));
    setText(at(`total-${direction}`), `${size(now[direction])} in total`);
  }
  const period = count(span / minute, "minute");
  setText(at("chart-top"), rate(top));
  setText(at("chart-start"), `${period} ago`);
  at("chart").ariaLabel = `Rates of the last ${period}. Highest download ${rate(peak(lines.down))}, highest upload ${rate(peak(lines.up))}.`;
}

poll("chart", 1, async () => {
  const { exchange: x, web_sent_bytes: web } = await get("stat");
  const now = { time: Date.now(), down: x ? x.bytes_in + x.swarm.bytes_in : 0, up: x ? x.bytes_out + x.swarm.bytes_out + web : 0 };
  samples = [...samples.filter((s) => s.time < now.time && now.time - s.time <= spans.at(-1)), now];
  draw(now);
}, { always: true });
